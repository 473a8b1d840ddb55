# Prometheus alerting rules (docs/MONITORING.md). They select the scrape job bayou. The chart replaces that with its release's job and namespace.
groups:
  - name: bayou
    rules:
      - alert: BayouDown
        expr: up{job="bayou"} == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Prometheus cannot scrape a broker.
          description: '{{ $labels.instance }} is not responding. If the broker is running, check http.auth, http.tls and network policies.'

      - alert: BayouAbsent
        expr: absent(up{job="bayou"})
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Prometheus has no Bayou scrape targets.
          description: Either no broker is running, or Prometheus does not discover the brokers under the job {{ $labels.job }}.

      - alert: BayouStoreUnreachable
        expr: bayou_store_silent_seconds{job="bayou"} > 5
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The object store is not responding.
          description: '{{ $labels.instance }} has had no response from the object store for {{ $value | humanizeDuration }}, so producers are blocked. Check the broker log for the error.'

      - alert: BayouStoreUnsafe
        expr: max by (job, namespace, code) (bayou_store_findings{job="bayou", severity="error"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The object store puts records at risk, or is rejecting writes.
          description: The {{ $labels.code }} check is failing. Run bayou doctor for the cause and the fix.

      - alert: BayouStoreMisconfigured
        expr: max by (job, namespace, code) (bayou_store_findings{job="bayou", severity="warning"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The object store's configuration or clock needs attention.
          description: The {{ $labels.code }} check reports a warning. Run bayou doctor for the cause and the fix.

      - alert: BayouCertificateExpires
        expr: bayou_certificate_expiry_timestamp_seconds{job="bayou"} - time() < 14 * 86400
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A broker's TLS certificate expires within 14 days.
          description: The certificate of listener {{ $labels.listener }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}. Replace the certificate files; no restart is needed.

      - alert: BayouNotReady
        expr: bayou_ready{job="bayou"} == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: A broker cannot serve clients.
          description: Check /health/ready on {{ $labels.instance }} for the reason.

      - alert: BayouNetworkCut
        expr: bayou_cluster_cut_peers{job="bayou"} > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Brokers are running, but there is a network partition between them.
          description: 'Brokers that {{ $labels.instance }} can reach only through the object store: {{ $value }}. Run bayou doctor to list them.'

      - alert: BayouStateUnreadable
        expr: bayou_unserved{job="bayou"} > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: A broker cannot serve consumer groups, transactions or schemas.
          description: Run bayou doctor to see which stored state {{ $labels.instance }} cannot read.

      - alert: BayouNoCoordinator
        expr: sum by (job, namespace) (bayou_cluster_coordinator_slots{job="bayou"}) < 64
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Some consumer groups and transactions have no coordinator.
          description: The affected consumers cannot join their group or commit offsets, and the affected transactions cannot complete. Check the broker logs to see why no broker takes over as coordinator.

      # A recovery may find the damage before the first scrape, and then increase() sees no change.
      - alert: BayouQuarantine
        expr: |
          increase(bayou_quarantined_batches_total{job="bayou"}[1h]) > 0
            or (bayou_quarantined_batches_total{job="bayou"} > 0 and time() - process_start_time_seconds{job="bayou"} < 3600)
        labels:
          severity: critical
        annotations:
          summary: Corrupted record batches were quarantined, and are missing from a table.
          description: Check the log of {{ $labels.instance }} for the topic and the reason.

      - alert: BayouStoreTrouble
        expr: rate(bayou_lane_retries_total{job="bayou"}[5m]) > 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Writes to the object store are being retried.
          description: Produce latency on {{ $labels.instance }} is higher as a result. Check the object store for throttling and errors.

      - alert: BayouProducersWait
        expr: bayou_lane_buffer_bytes{job="bayou"} / bayou_lane_buffer_limit_bytes{job="bayou"} > 0.8
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The object store cannot keep up with the producers.
          description: '{{ $labels.instance }} is using {{ $value | humanizePercentage }} of its write buffer. Check the network bandwidth to the object store, raise lane.inflight.max, or add a broker.'

      - alert: BayouTablesLag
        expr: bayou_flush_lag_seconds{job="bayou"} > 600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Tables are lagging behind their topics.
          description: The records are safe in the write-ahead log, which keeps growing until they are flushed. Check /v1/topics on {{ $labels.instance }} for the topic and the reason.

      - alert: BayouMaintenanceLags
        expr: bayou_table_maintenance_lag_seconds{job="bayou"} > 900
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Table maintenance is falling behind.
          description: 'A maintenance task on {{ $labels.instance }} has been overdue for {{ $value | humanizeDuration }}, so small files and old rows are accumulating. Check the object store latency, raise table.worker.threads, or add brokers.'

      - alert: BayouCurrentTableLags
        expr: bayou_current_table_lag_seconds{job="bayou"} > 900
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A current-state table is not being updated.
          description: '{{ $labels.instance }} has not finished merging new records into the table for {{ $value | humanizeDuration }}. Check the broker log for the reason. Retention and compaction of the topic wait for the merge for at most one day.'

      - alert: BayouCurrentStateFlawed
        expr: bayou_current_flawed_topics{job="bayou"} > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The current state of a topic differs from its source.
          description: 'Topics whose current state differs from the source, as detected by {{ $labels.instance }}: {{ $value }}. Run bayou doctor against that broker to list them, with the fix.'

      - alert: BayouDerivedTopicHalted
        expr: bayou_derived_halted_topics{job="bayou"} > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A derived topic has stopped or is stalled.
          description: 'Halted derived topics on {{ $labels.instance }}: {{ $value }}. Run bayou derive list to find them, and bayou derive status for the reason.'

      - alert: BayouViewFailing
        expr: bayou_views_failing{job="bayou"} > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A view cannot be refreshed, so its table is out of date.
          description: 'Failing views on {{ $labels.instance }}: {{ $value }}. Run bayou view list to find them, and bayou view describe for the cause.'

      - alert: BayouColumnsFlawed
        expr: bayou_table_flawed_topics{job="bayou"} > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Some message values are missing from a table's columns.
          description: 'Topics with incomplete columns on {{ $labels.instance }}: {{ $value }}. Run bayou doctor to list them, with the fix.'

      - alert: BayouTopicNotAsDeclared
        expr: max by (job, namespace) (sum without (kind) (bayou_duties{job="bayou", kind=~"declared-.+", state="failing"})) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The cluster does not match its declared configuration.
          description: 'Declarations or declaration files that a broker cannot apply: {{ $value }}. Run bayou doctor for their names and the reasons.'

      - alert: BayouBrokersApart
        expr: sum without (api) (rate(bayou_cluster_request_failures_total{job="bayou"}[5m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A broker cannot reach another broker.
          description: Inter-broker requests from {{ $labels.instance }} get no response. Check the advertised addresses and network policies.

      # A group id can be any string, so commands that may be pasted into a shell use the placeholder GROUP.
      # A group counts as a service if it was active for half of the last twelve hours, or of the history that Prometheus has. Nightly jobs and
      # one-off tests do not.
      - alert: BayouGroupHasNoMember
        expr: |
          max by (job, namespace, group, topic) (bayou_group_lag_cause{job="bayou", cause="no-member"}) > 0
            unless on (job, namespace, group) (
              sum_over_time(max by (job, namespace, group) (bayou_group_active{job="bayou"})[12h:2m])
                < on (job, namespace) group_left count_over_time(count by (job, namespace) (bayou_group_active{job="bayou"})[12h:2m]) / 2
            )
            or max by (job, namespace, group, topic) (bayou_group_lag_cause{job="bayou", cause="not-assigned"}) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A consumer group has unconsumed records, but no member is reading them.
          description: 'No member of group {{ $labels.group }} is consuming {{ $labels.topic }}. Run bayou groups describe GROUP for the reason. Start its consumers, or delete the group with bayou groups delete GROUP.'

      # A consumer that keeps crashing on a record is only intermittently a member of its group.
      - alert: BayouGroupStuck
        expr: max by (job, namespace, group, topic) (max_over_time(bayou_group_lag_cause{job="bayou", cause="stuck-partition"}[5m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A consumer group's committed offset is not advancing, although records are waiting.
          description: 'Group {{ $labels.group }} is stuck on topic {{ $labels.topic }}. Run bayou groups describe GROUP to find the partition, its consumer and the record. Restart that consumer, or skip the record with bayou groups reset.'

      - alert: BayouGroupWaitsForTransaction
        expr: max by (job, namespace, group, topic) (bayou_group_lag_cause{job="bayou", cause="open-transaction"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: An open transaction is blocking a consumer group.
          description: 'Group {{ $labels.group }} cannot make progress on topic {{ $labels.topic }}. Find the transaction with bayou transactions list. Have its producer commit or abort it, or run bayou transactions abort.'

      - alert: BayouGroupWaitsForCommits
        expr: max by (job, namespace, group, topic) (bayou_group_lag_cause{job="bayou", cause="waiting-for-commits"}) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A consumer group is lagging because it waits for its offset commits.
          description: 'Group {{ $labels.group }} is lagging on topic {{ $labels.topic }}. Make it commit less often; bayou groups describe GROUP shows which client setting to change. Alternatively, if you can accept losing the last second of commits in a broker crash, run kafka-configs.sh --bootstrap-server BROKER --group GROUP --alter --add-config bayou.commit.durability=buffered'

      # A group is in use if it is a service, as above, or has been active in three different hours of the last eight days.
      - alert: BayouGroupNearRetention
        expr: |
          max by (job, namespace, group, topic) (bayou_group_lag_retention_ratio{job="bayou"}) > 0.8
            unless on (job, namespace, group) (
              sum_over_time(max by (job, namespace, group) (bayou_group_active{job="bayou"})[12h:2m])
                < on (job, namespace) group_left count_over_time(count by (job, namespace) (bayou_group_active{job="bayou"})[12h:2m]) / 2
                unless sum_over_time(max by (job, namespace, group) (max_over_time(bayou_group_active{job="bayou"}[1h]))[8d:1h]) >= 3
            )
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Records are about to expire before a consumer group has read them.
          description: 'The oldest record that group {{ $labels.group }} has not consumed has reached {{ $value | humanizePercentage }} of the retention time of {{ $labels.topic }}. Raise retention.ms, and run bayou groups describe for the cause.'

      # The aggregation keeps the alert firing when the coordinator moves. Each broker reports a part of the group "(other)", so those are summed.
      - alert: BayouGroupFallsBehind
        expr: |
          (
            max by (job, namespace, group, topic) (bayou_group_lag_records{job="bayou", group!="(other)"})
              or sum by (job, namespace, group, topic) (bayou_group_lag_records{job="bayou"})
          ) > 10000 > (
            max by (job, namespace, group, topic) (bayou_group_lag_records{job="bayou", group!="(other)"} offset 10m)
              or sum by (job, namespace, group, topic) (bayou_group_lag_records{job="bayou"} offset 10m)
          )
            unless on (job, namespace, group, topic) bayou_group_lag_cause{job="bayou", cause=~"no-member|not-subscribed|no-commit"}
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A consumer group's lag keeps growing.
          description: 'Group {{ $labels.group }} is {{ $value | humanize }} records behind on topic {{ $labels.topic }}. Its consumers are too slow, or have stalled.'

      - alert: BayouLoopBlocked
        # Node samples every 10 ms, and a stall is one sample, which percentiles miss. A mean of 15 ms means that the event loop is
        # blocked a third of the time. "> 0" drops NaN.
        expr: avg_over_time((nodejs_eventloop_lag_mean_seconds{job="bayou"} > 0)[2m:15s]) > 0.015 and max_over_time(nodejs_eventloop_lag_max_seconds{job="bayou"}[2m]) > 0.05
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A broker is short of CPU.
          description: The event loop of {{ $labels.instance }} is blocked, which delays requests. Raise its CPU limit, or add a broker.

      - alert: BayouBackupOld
        expr: bayou_backup_age_seconds{job="bayou"} > ignoring (target) (2 * bayou_backup_interval_seconds{job="bayou"} + 600)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Two consecutive scheduled backups are missing.
          description: The last complete backup is {{ $value | humanizeDuration }} old. Check the log of {{ $labels.instance }} for the error.

      - alert: BayouLinkFails
        expr: bayou_link_problems{job="bayou"} > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A cluster link cannot replicate from its source cluster.
          description: Run bayou link status {{ $labels.link }} to see which address, permission or topic is the problem.

      - alert: BayouMirrorPaused
        expr: bayou_link_paused_topics{job="bayou"} > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: A cluster link is paused, so its mirror topics receive no records.
          description: Run bayou link resume {{ $labels.link }} before the source cluster deletes records that have not been replicated yet.

      - alert: BayouMirrorStopped
        expr: bayou_link_stopped_topics{job="bayou"} > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A mirror topic has stopped, because it would diverge from its source.
          description: Run bayou link status {{ $labels.link }} for the topic, the reason and the command that fixes it.

      - alert: BayouMirrorFallsBehind
        expr: bayou_link_lag_offsets{job="bayou"} > 10000 and delta(bayou_link_lag_offsets{job="bayou"}[10m]) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Mirror topics are falling behind their source.
          description: The link {{ $labels.link }} is {{ $value }} offsets behind on {{ $labels.instance }}. Raise the link's rate limit, or add a broker.

      - alert: BayouRecordsLeftBehind
        expr: bayou_link_left_behind_offsets{job="bayou"} > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The source of a promoted topic has records that were not replicated to this cluster.
          description: A producer was not switched over to this cluster, or the promotion was forced. Run bayou link status {{ $labels.link }} for the topic.
