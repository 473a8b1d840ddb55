/** Settings for the catalog in which tables are published (docs/CATALOGS.md), and for the credentials of tables (docs/TABLE-ACCESS.md). */
import { namePatterns } from './name-patterns.ts'
import { flag, integer, secret, text } from './setting.ts'

export const catalogSettings = {
  'catalog.url': text(
    '',
    /^(glue:\/\/[a-z0-9_-]{1,255}|https?:\/\/[\w.[\]:-]+(\/[\w.~-]+)*\/[\w-]+\.[\w-]+)?$/,
    'glue://DATABASE in lower case, or https://HOST/CATALOG.SCHEMA for Unity Catalog',
    'A database of AWS Glue or a schema of Unity Catalog in which the tables of topics are registered. Empty: none.',
  ),
  'catalog.credential': secret(
    text(
      '',
      /^[!-~]*$/,
      'a token, or CLIENT_ID:SECRET',
      'For Unity Catalog: a token, or the client id and OAuth secret of a service principal of Databricks. Glue uses the credentials of AWS.',
    ),
  ),
  'catalog.topics': text(
    '*,!_*',
    namePatterns,
    'patterns of names such as shop.*,!shop.tmp.*',
    'The topics whose tables are registered in that catalog. The last pattern that fits decides, and ! excludes.',
  ),
  'table.credentials.enable': flag(
    false,
    'Whether users who may read a topic can get temporary, read-only credentials for the files of its table. It needs an S3 store with STS.',
  ),
  'table.credentials.role': text(
    '',
    /^(arn:[a-z-]+:[!-~]{1,1000})?$/,
    'the ARN of a role',
    'The role that brokers assume for those credentials. AWS needs one, and MinIO does not.',
  ),
  'table.credentials.lifetime.ms': integer(
    3_600_000,
    900_000,
    43_200_000,
    'Milliseconds for which those credentials are valid, even if the ACL or the user is removed.',
  ),
}
