# Prometheus alert rules for Weir: states that need an operator. Each names the section of docs/alerts.md that says what to do.
# Only in a scrape job called "weir" is a broker missed that has never been scraped. Every metric is described in docs/metrics.md.
groups:
  - name: weir
    rules:
      - alert: WeirWalFull
        expr: weir_wal_used_blocks / weir_wal_capacity_blocks > 0.8
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: the WAL is {{ $value | humanizePercentage }} full; producers wait when it is full"
          runbook: docs/alerts.md#wal-full

      - alert: WeirStoreFault
        expr: weir_store_fault == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: the object store fails the check {{ $labels.fault }}"
          runbook: docs/alerts.md#store-fault

      - alert: WeirStoreUnavailable
        expr: >-
          sum by (job, instance) (rate(weir_store_errors_total{code=~"store-(unavailable|unreachable|timeout|outcome-unknown|credentials-(unavailable|unreachable|timeout))"}[5m]))
          > 0.5 * sum by (job, instance) (rate(weir_store_requests_total[5m]))
          or max by (job, instance) (weir_store_available) == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: most requests to the object store fail"
          runbook: docs/alerts.md#store-unavailable

      - alert: WeirCredentialsNotRenewed
        expr: weir_credentials_renewal_failing == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: the cloud credentials cannot be renewed, and writes stop when they expire"
          runbook: docs/alerts.md#credentials-not-renewed

      - alert: WeirDeviceFailing
        expr: increase(weir_wal_failed_writes_total[5m]) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: writes to the WAL device fail and are retried"
          runbook: docs/alerts.md#device-failing

      - alert: WeirDeviceHung
        expr: weir_wal_oldest_write_seconds > 5 or weir_wal_oldest_read_seconds > 5
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: the WAL device has not finished an operation for {{ $value | humanizeDuration }}"
          runbook: docs/alerts.md#device-hung

      - alert: WeirVolumeLimited
        expr: weir_wal_volume_limited > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the WAL's volume limits the broker"
          runbook: docs/alerts.md#volume-limited

      - alert: WeirHeldPartitions
        expr: weir_held_partitions > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: {{ $value }} partitions are offline because the WAL is damaged"
          runbook: docs/alerts.md#held-partitions

      - alert: WeirRecordsRescued
        expr: weir_wal_rescued_batches_total > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: {{ $value }} batches of a WAL are missing from their partitions, and were saved in the bucket"
          runbook: docs/alerts.md#records-rescued

      # The second part finds the brokers of a job with another name, for a day after their last scrape.
      - alert: WeirFenced
        expr: >-
          up{job="weir"} == 0
          or (up == 0 and on (job, instance) max_over_time(weir_build_info[1d]))
          or (changes(process_start_time_seconds[10m]) > 2 and on (job, instance) weir_build_info)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: the broker is down, cannot be scraped, or restarts repeatedly"
          runbook: docs/alerts.md#fenced

      # With service discovery, a broker that is gone has no series `up` any more.
      - alert: WeirNoBrokers
        expr: count by (job) (max_over_time(weir_build_info[1d])) unless on (job) up
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: Prometheus finds no broker any more"
          runbook: docs/alerts.md#no-brokers

      - alert: WeirBrokerDown
        expr: weir_machine_brokers_down > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: {{ $value }} other brokers of this machine do not start"
          runbook: docs/alerts.md#broker-down

      - alert: WeirBrokerSilent
        expr: weir_peer_connected == 0 or weir_peer_silent_seconds > 10
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: broker {{ $labels.node_id }} does not respond and has not left the cluster; its partitions may be offline"
          runbook: docs/alerts.md#broker-silent

      - alert: WeirOfflinePartitions
        expr: max by (job) (weir_offline_partitions) > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions have no leader"
          runbook: docs/alerts.md#offline-partitions

      - alert: WeirSuspicions
        expr: increase(weir_suspicions_answered_total[15m]) > 2
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: other brokers keep suspecting this one of failure; it stalls, or they cannot reach it"
          runbook: docs/alerts.md#suspicions

      - alert: WeirTakeover
        expr: increase(weir_takeovers_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: this broker has taken over a failed one"
          runbook: docs/alerts.md#takeovers

      - alert: WeirTakeoverFailing
        expr: increase(weir_takeover_attempts_total{outcome="failed"}[5m]) > 2
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: the takeover of a failed broker fails repeatedly"
          runbook: docs/alerts.md#takeovers

      - alert: WeirMirrorDegraded
        expr: weir_wal_mirror_degraded > 0 unless weir_wal_side_fast == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the WAL's remote replica is not in its configured place, so acknowledgements are slower"
          runbook: docs/alerts.md#mirror-degraded

      - alert: WeirSideNotFast
        expr: weir_wal_side_fast == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the WAL is not in a zone bucket in another zone, so acknowledgements are slower"
          runbook: docs/alerts.md#side-not-fast

      - alert: WeirSideStalled
        expr: weir_wal_side_stall_seconds > 5
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: the WAL's remote replica has not responded for {{ $value | humanizeDuration }}; producers wait"
          runbook: docs/alerts.md#side-stalled

      - alert: WeirWorkStalled
        expr: weir_work_stalled_seconds{work!="wal"} > 120
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: no request to the object store for {{ $labels.work }} has succeeded for {{ $value | humanizeDuration }}"
          runbook: docs/alerts.md#work-stalled

      - alert: WeirBrokerCannotWrite
        expr: max_over_time(weir_broker_mark{mark="unwritable"}[5m]) == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: the broker could not write to the object store while others could"
          runbook: docs/alerts.md#broker-cannot-use-the-store

      - alert: WeirBrokerCannotRead
        expr: max_over_time(weir_broker_mark{mark="unreadable"}[5m]) == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: the broker could not read segment objects while others could"
          runbook: docs/alerts.md#broker-cannot-use-the-store

      - alert: WeirBrokerUnreachable
        expr: max_over_time(weir_broker_mark{mark="unreachable"}[5m]) == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: clients cannot reach the broker; it has given their partitions back"
          runbook: docs/alerts.md#broker-unreachable

      - alert: WeirLeaseLost
        expr: weir_lease_held == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: the broker reaches neither the bucket nor its WAL replica, so clients get retriable errors"
          runbook: docs/alerts.md#lease-lost

      - alert: WeirDescriptors
        expr: >-
          (process_open_fds / process_max_fds > 0.8 and on (job, instance) weir_build_info)
          or weir_accept_paused == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: file descriptors run out, or new connections are not accepted"
          runbook: docs/alerts.md#descriptors

      - alert: WeirMemoryBudgetWaiting
        expr: weir_request_memory_waiting > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: {{ $value }} connections wait for request memory"
          runbook: docs/alerts.md#memory-budget-waiting

      - alert: WeirUploadBacklog
        expr: weir_upload_waiting_bytes > 0 and increase(weir_upload_objects_total[10m]) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: records wait for upload and nothing has been uploaded for ten minutes"
          runbook: docs/alerts.md#upload-backlog

      - alert: WeirMergingBehind
        expr: weir_merge_lag_seconds > 3600
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: merging is {{ $value | humanizeDuration }} behind the uploads, so the metadata grows"
          runbook: docs/alerts.md#merging-behind

      - alert: WeirManyRanges
        expr: max by (job) (weir_metadata_ranges) > 5e6
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: every broker holds {{ $value | humanize }} metadata ranges in memory"
          runbook: docs/alerts.md#many-ranges

      - alert: WeirPartitionsFailing
        expr: weir_failing_partitions > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: {{ $value }} partitions cannot be opened or read"
          runbook: docs/alerts.md#partitions-failing

      - alert: WeirPageUnreadable
        expr: weir_pages_unreadable > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: {{ $value }} metadata pages are missing or damaged, so their records cannot be read"
          runbook: docs/alerts.md#page-unreadable

      - alert: WeirRequestErrors
        expr: sum by (job, instance, reason) (rate(weir_connections_closed_by_broker_total{reason!~"idle|former-address"}[5m])) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: connections are closed because of {{ $labels.reason }}"
          runbook: docs/alerts.md#request-errors

      - alert: WeirClientsRejected
        expr: sum by (job, api, error) (rate(weir_request_errors_total{cause="client"}[5m])) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "clients keep getting {{ $labels.error }} for {{ $labels.api }}; `weir cluster clients` names them"
          runbook: docs/alerts.md#error-responses

      - alert: WeirRequestsFail
        expr: sum by (job, instance, api, error) (rate(weir_request_errors_total{cause="broker"}[2m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.api }} requests keep failing with {{ $labels.error }}"
          runbook: docs/alerts.md#error-responses

      # A certificate for seven days is due only in its last 42 hours.
      - alert: WeirCertificateExpires
        expr: weir_certificate_expiry_seconds < 14 * 86400 unless weir_certificate_renewal_due_seconds > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the certificate of listener {{ $labels.listener }} expires in {{ $value | humanizeDuration }}"
          runbook: docs/alerts.md#certificates

      - alert: WeirCertificateNotRenewed
        expr: weir_certificate_renewal_failed > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the new certificate of listener {{ $labels.listener }} cannot be used"
          runbook: docs/alerts.md#certificates

      - alert: WeirTokenKeysUnreadable
        expr: weir_oauth_keys_failed > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the OAuth signing keys of listener {{ $labels.listener }} cannot be read"
          runbook: docs/alerts.md#keys-for-tokens

      - alert: WeirPageUndeletable
        expr: weir_undeletable_pages > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: {{ $value }} metadata pages are missing or damaged, so the objects that they list are not deleted"
          runbook: docs/alerts.md#page-undeletable

      - alert: WeirClock
        expr: abs(weir_store_clock_skew_seconds) > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: this machine's clock and the object store's are {{ $value | humanizeDuration }} apart"
          runbook: docs/alerts.md#clock

  # These rules take all brokers of one job to be one cluster.
  - name: weir-cluster
    rules:
      - alert: WeirClusterUseHigh
        expr: max by (job) (avg_over_time(weir_cluster_use[5m])) > 0.8
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The cluster uses {{ $value | humanizePercentage }} of its capacity"
          runbook: docs/alerts.md#too-few-brokers

      # It waits longer than scaling.window.ms, for which one peak keeps the wanted number high.
      - alert: WeirTooFewBrokers
        expr: >-
          max by (job) (weir_cluster_brokers_wanted)
          > count by (job) (weir_broker_use unless on (job, instance) weir_broker_mark{mark=~"leaving|operator|unwritable|unreadable|unreachable|keyless"} == 1)
        for: 45m
        labels: { severity: warning }
        annotations:
          summary: "The load needs {{ $value }} brokers, but fewer are available"
          runbook: docs/alerts.md#too-few-brokers

      - alert: WeirScalingFiguresMissing
        expr: count by (job) (weir_balance_planner) unless on (job) weir_cluster_brokers_wanted
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "No broker exports the metrics for autoscalers"
          runbook: docs/alerts.md#scaling-figures-missing

      # It waits longer than the balancer, which waits an hour at most.
      - alert: WeirImbalance
        expr: >-
          (avg_over_time(weir_broker_use[10m]) > 0.3)
          > on (job) group_left ()
          1.3 * avg by (job) (avg_over_time(weir_broker_use[10m]) unless on (job, instance) weir_broker_mark == 1)
        for: 90m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the broker's utilization is {{ $value | humanizePercentage }}, far above the mean"
          runbook: docs/alerts.md#imbalance

      - alert: WeirBalancerChurn
        expr: count_over_time((sum by (job) (increase(weir_balance_moves_total{reason="load"}[5m])) > 0)[2h:5m]) > 12
        labels: { severity: warning }
        annotations:
          summary: "The balancer has moved partitions in {{ $value }} of the last 24 periods of five minutes"
          runbook: docs/alerts.md#balancer-churn

      - alert: WeirEventLoopBusy
        expr: avg_over_time(weir_event_loop_busy_ratio[5m]) > 0.8
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the event loop is {{ $value | humanizePercentage }} busy; if cores are idle, set brokers=auto"
          runbook: docs/alerts.md#event-loop-busy

      - alert: WeirBrokerSaturated
        expr: weir_broker_saturated == 1
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the broker cannot keep up, so its capacity is lowered"
          runbook: docs/alerts.md#broker-saturated

      - alert: WeirBrokerSlow
        expr: weir_broker_mark{mark="slow"} == 1
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: the broker's WAL is much slower than those of the others"
          runbook: docs/alerts.md#broker-slow

      - alert: WeirRelayedBytesCross
        expr: >-
          sum by (job, instance) (rate(weir_relay_bytes_total{way="peer"}[10m]))
          / sum by (job, instance) (rate(weir_relay_bytes_total[10m])) > 0.05
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: {{ $value | humanizePercentage }} of the relayed records cross zones directly, which costs fees"
          runbook: docs/alerts.md#relayed-bytes-cross-zones

  - name: weir-groups
    rules:
      - alert: WeirApplicationStateFull
        expr: max by (job, kind) (weir_application_state_bytes / weir_application_state_limit_bytes) >= 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Client state of the kind {{ $labels.kind }} has {{ $value | humanizePercentage }} of its memory at a broker"
          runbook: docs/alerts.md#application-state-full
      - alert: WeirGroupLagging
        expr: max by (job, consumergroup, topic) (weir_group_lag_seconds) > 900
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.consumergroup }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}"
          runbook: docs/alerts.md#group-lagging
      - alert: WeirApplicationFinding
        expr: sum by (job, code) (weir_findings{severity="warning"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} warnings {{ $labels.code }} about applications"
          runbook: docs/alerts.md#application-finding

  - name: weir-queues
    rules:
      - alert: WeirShareRecordsOld
        expr: max by (job, group, topic) (weir_share_oldest_unfinished_seconds) > 900
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Share group {{ $labels.group }} has a record of {{ $labels.topic }} that has waited for {{ $value | humanizeDuration }}"
          runbook: docs/alerts.md#old-unfinished-records

      # The second part finds a series that begins with its first dead letter, of which increase() sees nothing.
      - alert: WeirDeadLetters
        expr: >-
          sum by (job, group, topic) (
          increase(weir_share_dead_letters_total{result!="dropped"}[15m]) > 0
          or (weir_share_dead_letters_total{result!="dropped"} > 0 unless weir_share_dead_letters_total offset 15m))
        labels: { severity: warning }
        annotations:
          summary: "Share group {{ $labels.group }} has sent records of {{ $labels.topic }} to its dead-letter topic"
          runbook: docs/alerts.md#dead-letters

      - alert: WeirDeadLettersDropped
        expr: >-
          sum by (job, group, topic) (
          increase(weir_share_dead_letters_total{result="dropped"}[15m]) > 0
          or (weir_share_dead_letters_total{result="dropped"} > 0 unless weir_share_dead_letters_total offset 15m))
        labels: { severity: critical }
        annotations:
          summary: "Share group {{ $labels.group }} drops the dead letters of {{ $labels.topic }}, because a setting is wrong"
          runbook: docs/alerts.md#dead-letters-dropped

  - name: weir-links
    rules:
      # The lag is +Inf during a first backfill. That is left out for each broker, so that it does not hide the lag of another.
      - alert: WeirLinkLossWindow
        expr: max by (job, link) (weir_link_lag_seconds < +Inf) > 30
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Link {{ $labels.link }}: a failover could lose the records of the last {{ $value | humanizeDuration }}"
          runbook: docs/alerts.md#link-loss-window

      - alert: WeirLinkBackfillStalled
        expr: >-
          sum by (job, link) (weir_link_lag_records) >= sum by (job, link) (weir_link_lag_records offset 30m)
          and max by (job, link) (weir_link_lag_seconds) == +Inf
          and max by (job, link) (weir_link_lag_seconds offset 30m) == +Inf
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Link {{ $labels.link }}: the backfill has {{ $value | humanize }} records left, and does not catch up"
          runbook: docs/alerts.md#link-backfill-stalled

      - alert: WeirLinkProblem
        expr: max by (job, link) (weir_link_problems) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Link {{ $labels.link }} or some of its topics do not advance"
          runbook: docs/alerts.md#link-problem

      - alert: WeirLinkSourceInUse
        expr: max by (job, link) (max_over_time(weir_link_source_in_use[5m])) == 1
        labels: { severity: critical }
        annotations:
          summary: "Link {{ $labels.link }}: a client uses a topic at the source after its promotion or failover"
          runbook: docs/alerts.md#link-source-in-use

      # The second part finds a series that begins above 0, of which increase() sees nothing.
      - alert: WeirLinkOffsetsSkipped
        expr: >-
          sum by (job, link) (
          increase(weir_link_skipped_offsets_total[15m]) > 0
          or (weir_link_skipped_offsets_total > 0 unless weir_link_skipped_offsets_total offset 15m))
        labels: { severity: warning }
        annotations:
          summary: "Link {{ $labels.link }}: the source has deleted records before they were copied"
          runbook: docs/alerts.md#link-offsets-skipped

  - name: weir-tables
    rules:
      # A table may be behind by its interval. A stopped one has its own alert.
      - alert: WeirTableLagging
        expr: >-
          max by (job, topic) (weir_table_lag_seconds - 2 * weir_table_interval_seconds) > 900
          unless max by (job, topic) (weir_table_stopped) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The Iceberg table of {{ $labels.topic }} is {{ $value | humanizeDuration }} further behind than its interval explains"
          runbook: docs/alerts.md#table-lagging

      - alert: WeirTableStopped
        expr: max by (job, topic) (weir_table_stopped) == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "The Iceberg table of {{ $labels.topic }} has stopped"
          runbook: docs/alerts.md#table-stopped

      # The second part finds a series that begins above 0, of which increase() sees nothing.
      - alert: WeirTableGap
        expr: >-
          sum by (job, topic) (
          increase(weir_table_gap_offsets_total[15m]) > 0
          or (weir_table_gap_offsets_total > 0 unless weir_table_gap_offsets_total offset 15m))
        labels: { severity: critical }
        annotations:
          summary: "Records of {{ $labels.topic }} were deleted before they reached its Iceberg table"
          runbook: docs/alerts.md#table-gap

  # Brokers know nothing of backups. These series are those of kube-state-metrics, for the CronJob of the Helm chart.
  - name: weir-backup
    rules:
      # A CronJob that has never succeeded counts from its creation.
      - alert: WeirBackupOld
        expr: >-
          time() - max by (namespace, cronjob) (
          kube_cronjob_status_last_successful_time{cronjob=~".*weir.*-backup"}
          or kube_cronjob_created{cronjob=~".*weir.*-backup"}) > 7200
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.cronjob }} has made no backup for {{ $value | humanizeDuration }}"
          runbook: docs/alerts.md#backup-old
