/**
 * The long stages that run regardless of which files have changed: each turn selects the next row. The rows are written out, so that a new
 * stage or a corrected figure moves no other stage. test/ci/plan.test.ts names the row that has the most room for a new one.
 */
export const rounds: readonly (readonly string[])[] = [
  ['chaos'],
  ['librdkafka-consumer', 'debezium-untold', 'link-followers', 'failover-ingress'],
  ['debezium-postgresql', 'public-tables', 'release-f8bfe548', 'examples'],
  ['large-fields', 'installs', 'minio-1'],
  ['reference-starved'],
  ['secured-clients', 'more-clients', 'failover-zones', 'link-old-kafkas'],
  ['debezium-mariadb', 'release-96f43f0b', 'more-returns', 'table-access', 'pod-access'],
  ['debezium-snapshots', 'site', 'minio-2'],
  ['derived-topics', 'simulation-tests-3', 'reference-kills'],
  ['reference-machines'],
  ['balancer-moves', 'debezium-mongodb', 'release-c1908370', 'crashes'],
  ['faults-1', 'link-checker', 'derived-java', 'ordinary-minio'],
  ['faults-4', 'helm-upgrades', 'simulation-tests-2', 'example-spark'],
  ['jobs-json', 'image', 'minio-3', 'paused-stream'],
  ['reference-apart', 'reference-admin'],
  ['faults-2', 'reference-store', 'link-applications'],
  ['faults-5', 'simulation-tests-1', 'node-librdkafka', 'client-options'],
  ['jobs-bytes', 'disk', 'readers-2'],
  ['faults-3', 'wide', 'release-c22eb015', 'ordinary-week'],
  ['reference-load', 'reference-locks'],
  ['store-trouble', 'upgrade-splits', 'readers-1'],
  ['jobs-attached', 'soak', 'readers-3'],
  ['librdkafka', 'release-79f5c30', 'go-clients'],
  ['debezium-mysql', 'balancer-parcels', 'release-f4b097e', 'monitoring'],
  ['reference-lag'],
]
