/** Settings for the catalog in which tables are published (docs/CATALOGS.md), and for the credentials of tables (docs/TABLE-ACCESS.md). */
import { namePatterns } from './name-patterns.ts'
import { flag, integer, secret, text } from './setting.ts'

export const catalogSettings = {
  'catalog.url': text(
    '',
    /^(glue:\/\/[a-z0-9_-]{1,255}|https?:\/\/[\w.[\]:-]+(\/[\w.~-]+)*\/[\w-]+\.[\w-]+)?$/,
    'glue://DATABASE in lower case, or https://HOST/CATALOG.SCHEMA for Unity Catalog',
    'AWS Glue database or Unity Catalog schema in which to register topic tables. If empty, tables are not registered.',
  ),
  'catalog.credential': secret(
    text(
      '',
      /^[!-~]*$/,
      'a token, or CLIENT_ID:SECRET',
      'Unity Catalog credential: a token, or the client id and OAuth secret of a Databricks service principal. Glue uses the AWS credentials instead.',
    ),
  ),
  'catalog.topics': text(
    '*,!_*',
    namePatterns,
    'topic name patterns such as shop.*,!shop.tmp.*',
    'Topics whose tables are registered in catalog.url. The last matching pattern wins, and a leading ! excludes topics.',
  ),
  'table.credentials.enable': flag(
    false,
    'Whether users with read access to a topic can get temporary, read-only credentials for its table files. Requires an S3 store with STS.',
  ),
  'table.credentials.role': text(
    '',
    /^(arn:[a-z-]+:[!-~]{1,1000})?$/,
    'a role ARN',
    'IAM role that brokers assume to issue table credentials. Required on AWS, but not on MinIO.',
  ),
  'table.credentials.lifetime.ms': integer(
    3_600_000,
    900_000,
    43_200_000,
    'Lifetime of table credentials, in milliseconds. They stay valid even if the ACL or user is deleted.',
  ),
}
