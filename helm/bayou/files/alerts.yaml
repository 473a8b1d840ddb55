# Alert rules for Prometheus (docs/MONITORING.md). They select the scrape job bayou. The chart puts the job and namespace of its release there.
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
          description: '{{ $labels.instance }} does not answer. If it runs, check http.auth, http.tls and network policies.'

      - alert: BayouAbsent
        expr: absent(up{job="bayou"})
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Prometheus knows of no broker.
          description: No broker runs, or Prometheus does not discover them under the job {{ $labels.job }}.

      - alert: BayouStoreUnreachable
        expr: bayou_store_silent_seconds{job="bayou"} > 5
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The object store does not answer.
          description: '{{ $labels.instance }} has had no answer for {{ $value | humanizeDuration }}, and producers wait. Its log has the error.'

      - alert: BayouStoreUnsafe
        expr: max by (job, namespace, code) (bayou_store_findings{job="bayou", severity="error"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The object store endangers records, or takes none.
          description: The check {{ $labels.code }} fails. Run bayou doctor for the reason and the cure.

      - alert: BayouStoreMisconfigured
        expr: max by (job, namespace, code) (bayou_store_findings{job="bayou", severity="warning"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A setting or the clock of the object store needs attention.
          description: The check {{ $labels.code }} warns. Run bayou doctor for the reason and the cure.

      - alert: BayouCertificateExpires
        expr: bayou_certificate_expiry_timestamp_seconds{job="bayou"} - time() < 14 * 86400
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A certificate of a broker expires within 14 days.
          description: The listener {{ $labels.listener }} of {{ $labels.instance }} has {{ $value | humanizeDuration }} left. Replace its files; no restart is needed.

      - alert: BayouNotReady
        expr: bayou_ready{job="bayou"} == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: A broker cannot serve clients.
          description: /health/ready of {{ $labels.instance }} has the reason.

      - alert: BayouNetworkCut
        expr: bayou_cluster_cut_peers{job="bayou"} > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Brokers run, but do not reach each other.
          description: '{{ $labels.instance }} reaches {{ $value }} other brokers only through the store. bayou doctor names them.'

      - alert: BayouStateUnreadable
        expr: bayou_unserved{job="bayou"} > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: A broker cannot serve groups, transactions or schemas.
          description: bayou doctor says what {{ $labels.instance }} cannot read.

      # Brokers of 0.2.0 have no slots: one of them coordinates everything.
      - alert: BayouNoCoordinator
        expr: sum by (job, namespace) (bayou_cluster_coordinator_slots{job="bayou"} or 64 * bayou_cluster_coordinator{job="bayou"}) < 64
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Some groups and transactions have no coordinator.
          description: Their consumers cannot join or commit, and their transactions cannot end. The logs of the brokers tell why none takes over.

      # A recovery may find the damage before the first scrape, and then increase() sees no change.
      - alert: BayouQuarantine
        expr: |
          increase(bayou_quarantined_batches_total{job="bayou"}[1h]) > 0
            or (bayou_quarantined_batches_total{job="bayou"} > 0 and time() - process_start_time_seconds{job="bayou"} < 3600)
        labels:
          severity: critical
        annotations:
          summary: Damaged batches are missing from a table.
          description: The log of {{ $labels.instance }} has the topic and the reason.

      - alert: BayouKernelFault
        expr: bayou_kernel_fault{job="bayou"} > 0
        labels:
          severity: critical
        annotations:
          summary: The fast code for typed columns was wrong.
          description: '{{ $labels.instance }} has turned it off until a restart. Earlier messages may be wrong. Set table.kernels.enable=false on all brokers, and report what bayou doctor says.'

      - alert: BayouStoreTrouble
        expr: rate(bayou_lane_retries_total{job="bayou"}[5m]) > 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Writes to the object store have to be repeated.
          description: Producers of {{ $labels.instance }} wait longer. Check the store for throttling and errors.

      - alert: BayouProducersWait
        expr: bayou_lane_buffer_bytes{job="bayou"} / bayou_lane_buffer_limit_bytes{job="bayou"} > 0.8
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The store is slower than the producers.
          description: '{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its write buffer. Check the line to the store, raise lane.inflight.max, or add a broker.'

      - alert: BayouTablesLag
        expr: bayou_flush_lag_seconds{job="bayou"} > 600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Tables are behind their topics.
          description: The records are safe in the write-ahead log, which grows. /v1/topics of {{ $labels.instance }} has the topic and the reason.

      - alert: BayouMaintenanceLags
        expr: bayou_table_maintenance_lag_seconds{job="bayou"} > 900
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The maintenance of tables is behind.
          description: '{{ $labels.instance }} has had a step due for {{ $value | humanizeDuration }}, so small files and old rows pile up. Check the latency of the store, raise table.worker.threads, or add brokers.'

      - alert: BayouCurrentTableLags
        expr: bayou_current_table_lag_seconds{job="bayou"} > 900
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A current-state table gets no merges.
          description: '{{ $labels.instance }} has not finished a merge for {{ $value | humanizeDuration }}. Its log has the reason. Retention and compaction wait for at most a day.'

      - alert: BayouCurrentStateFlawed
        expr: bayou_current_flawed_topics{job="bayou"} > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The current state of a topic differs from its source.
          description: '{{ $labels.instance }} knows of {{ $value }} such topics. bayou doctor on that broker names them, with the cure.'

      - alert: BayouDerivedTopicHalted
        expr: bayou_derived_halted_topics{job="bayou"} > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A derived topic gets no rows.
          description: '{{ $labels.instance }} leads {{ $value }} such topics. bayou derive list names them, and bayou derive status has the reason.'

      - alert: BayouColumnsFlawed
        expr: bayou_table_flawed_topics{job="bayou"} > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The columns of a table lack values of its messages.
          description: '{{ $labels.instance }} leads {{ $value }} such topics. bayou doctor names them, with the cure.'

      - alert: BayouTopicNotAsDeclared
        expr: max by (job, namespace) (sum without (kind) (bayou_duties{job="bayou", kind=~"declared-.+", state="failing"})) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The cluster differs from its declarations.
          description: A broker cannot apply {{ $value }} declarations or files. Run bayou doctor for their names and the reasons.

      - alert: BayouBrokersApart
        expr: sum without (api) (rate(bayou_cluster_request_failures_total{job="bayou"}[5m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A broker does not reach another one.
          description: Requests of {{ $labels.instance }} get no response. Check the advertised addresses and network policies.

      # A client can choose any text as the id of its group, so commands that are pasted into a shell have a placeholder.
      # A service has been active for half of the last twelve hours, or of as many as Prometheus has. A nightly job or a trial has not.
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
          summary: Records wait, and no member of their group reads them.
          description: 'Nothing reads {{ $labels.topic }} for {{ $labels.group }}; bayou groups describe GROUP tells why. Start its consumers, or remove the group with bayou groups delete GROUP.'

      # A consumer that keeps crashing on a record is a member only now and then.
      - alert: BayouGroupStuck
        expr: max by (job, namespace, group, topic) (max_over_time(bayou_group_lag_cause{job="bayou", cause="stuck-partition"}[5m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The offset of a partition stands still while records wait.
          description: '{{ $labels.group }} is stuck in {{ $labels.topic }}. bayou groups describe GROUP names the partition, its consumer and the record. Restart that consumer, or skip the record with bayou groups reset.'

      - alert: BayouGroupWaitsForTransaction
        expr: max by (job, namespace, group, topic) (bayou_group_lag_cause{job="bayou", cause="open-transaction"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: An open transaction holds a group back.
          description: '{{ $labels.group }} cannot read on in {{ $labels.topic }}. Find the transaction with bayou transactions list. Let its producer end it, or use bayou transactions abort.'

      - alert: BayouGroupWaitsForCommits
        expr: max by (job, namespace, group, topic) (bayou_group_lag_cause{job="bayou", cause="waiting-for-commits"}) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A group is behind because it waits for its commits.
          description: '{{ $labels.group }} is behind in {{ $labels.topic }}. Let it commit less often; bayou groups describe GROUP names the setting of the client. Or, if a crash of a broker may undo the last second of commits, run kafka-configs.sh --bootstrap-server BROKER --group GROUP --alter --add-config bayou.commit.durability=buffered'

      # A group is in use if it is a service, as above, or has been active in three different hours. Offsets expire after seven days.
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
          summary: Records will expire before a group has read them.
          description: 'The next record of {{ $labels.group }} has reached {{ $value | humanizePercentage }} of the retention of {{ $labels.topic }}. Raise retention.ms, and see bayou groups describe for the cause.'

      # The aggregation keeps the alert when another broker becomes the coordinator. Each broker has a part of (other).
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
          summary: The lag of a group keeps growing.
          description: '{{ $labels.group }} is {{ $value | humanize }} records behind in {{ $labels.topic }}. Its consumers are too slow, or do not move on.'

      - alert: BayouLoopBlocked
        # Node samples every 10 ms, and a stall is one sample, which percentiles miss. A mean of 15 ms is a third of the time. "> 0" drops NaN.
        expr: avg_over_time((nodejs_eventloop_lag_mean_seconds{job="bayou"} > 0)[2m:15s]) > 0.015 and max_over_time(nodejs_eventloop_lag_max_seconds{job="bayou"}[2m]) > 0.05
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A broker is short of processor time.
          description: Requests wait in {{ $labels.instance }}. Raise its CPU limit, or add a broker.

      - alert: BayouBackupOld
        expr: bayou_backup_age_seconds{job="bayou"} > ignoring (target) (2 * bayou_backup_interval_seconds{job="bayou"} + 600)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Two scheduled backups in a row are missing.
          description: The last complete one is {{ $value | humanizeDuration }} old. The log of {{ $labels.instance }} has the error.

      - alert: BayouLinkFails
        expr: bayou_link_problems{job="bayou"} > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A link cannot copy from its source.
          description: Run bayou link status {{ $labels.link }}, which names the address, the right or the topic.

      - alert: BayouMirrorPaused
        expr: bayou_link_paused_topics{job="bayou"} > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: A link is paused, so its mirrors get no records.
          description: Run bayou link resume {{ $labels.link }} before the source deletes records that were not copied.

      - alert: BayouMirrorStopped
        expr: bayou_link_stopped_topics{job="bayou"} > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A mirror has stopped, because it would differ from its source.
          description: Run bayou link status {{ $labels.link }} for the topic, the reason and the command that helps.

      - alert: BayouMirrorFallsBehind
        expr: bayou_link_lag_offsets{job="bayou"} > 10000 and delta(bayou_link_lag_offsets{job="bayou"}[10m]) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Mirrors fall behind their source.
          description: The link {{ $labels.link }} is {{ $value }} offsets behind in {{ $labels.instance }}. Raise its limit, or add a broker.

      - alert: BayouRecordsLeftBehind
        expr: bayou_link_left_behind_offsets{job="bayou"} > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The source of a promoted topic has records that are not here.
          description: A producer was forgotten, or the promotion was forced. Run bayou link status {{ $labels.link }} for the topic.
