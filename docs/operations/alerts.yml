# Alert rules for Prometheus.
# Keep two thresholds: an event that waits for one minute, and any dead event.
# Adjust the others to your traffic.
# Severity page: emails are not sent, or one will be lost unless somebody acts.
# Severity ticket: nothing is lost, but somebody must decide.
#
# increase() misses what a process counts before its first scrape. So a rule on a counter takes the first of three values:
#   1. all of a new series, unless its process is old, as after a failed scrape;
#   2. all of a series whose process has restarted;
#   3. its increase.
# The two rules on shares of marketing emails need only the third.
groups:
  - name: mailproof
    rules:
      - alert: LaneLate
        expr: >-
          max by (lane) (notifyd_longest_wait_seconds{lane=~"urgent|urgent-sms"}) >= 60
          or max by (lane) (notifyd_longest_wait_seconds{lane="ticket"}) >= 120
          or max by (lane) (notifyd_longest_wait_seconds{lane=~"transactional|sms"}) >= 300
        labels: {severity: page}
        annotations:
          summary: "A message in lane {{ $labels.lane }} has waited for {{ $value }} s."
          runbook: docs/runbooks/README.md#lanelate
      - alert: ServiceNotReady
        expr: max by (subject) (notifyd_not_ready) > 0
        labels: {severity: page}
        annotations:
          summary: "A check about {{ $labels.subject }} has failed for a minute, even if /readyz answers 200. The support page names the instance and the cause."
          runbook: docs/runbooks/README.md#servicenotready
      - alert: OutboxIsBehind
        expr: max(outbox_oldest_unpublished_seconds) > 60 or max(notifyd_outbox_oldest_unpublished_seconds) > 60
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "An event has waited for {{ $value }} s to reach Kafka. Check that Kafka responds and that outbox_relay_leading is 1 in one process."
          runbook: docs/runbooks/README.md#outboxisbehind
      - alert: OutboxEventDead
        expr: max(outbox_dead) > 0 or max(notifyd_outbox_dead) > 0
        labels: {severity: page}
        annotations:
          summary: "Kafka rejected an event permanently. Its email is not sent until somebody acts."
          runbook: docs/runbooks/README.md#outboxeventdead
      - alert: NoRelayLeads
        expr: sum(outbox_relay_leading) < 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "No bookingd publishes events to Kafka."
          runbook: docs/runbooks/README.md#norelayleads
      - alert: BridgeIsBehind
        expr: sum(max by (partition) (notifyd_kafka_lag_events)) > 1000
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} booking events wait in Kafka, and notifyd does not read them fast enough."
          runbook: docs/runbooks/README.md#bridgeisbehind
      - alert: PartitionStalled
        expr: >-
          max by (partition) (notifyd_kafka_lag_events) > 0
          and max by (partition) (notifyd_kafka_committed_offset) == max by (partition) (notifyd_kafka_committed_offset offset 1m)
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} events wait in partition {{ $labels.partition }}, and none has been read for 5 minutes."
          runbook: docs/runbooks/README.md#partitionstalled
      - alert: EventsDeleted
        expr: |-
          sum(
            (notifyd_alerts_total{kind="events-deleted"} > 0 unless notifyd_alerts_total{kind="events-deleted"} offset 15m
              unless on (job, instance) time() - process_start_time_seconds > 900)
            or (notifyd_alerts_total{kind="events-deleted"} > 0 and on (job, instance) changes(process_start_time_seconds[15m]) > 0)
            or increase(notifyd_alerts_total{kind="events-deleted"}[15m])
          ) > 0
        labels: {severity: page}
        annotations:
          summary: "Kafka deleted or lost events. bookingd repeats its recent ones after 15 minutes, and other producers must repeat theirs."
          runbook: docs/runbooks/README.md#eventsdeleted
      - alert: TicketsWithoutOutcome
        # The second line is for a gauge that begins above 0.
        expr: |-
          max(booking_tickets_without_outcome) > min_over_time(max(booking_tickets_without_outcome)[15m:1m])
          or (max(booking_tickets_without_outcome) > 0 unless max(last_over_time(booking_tickets_without_outcome[5m] offset 15m)))
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} tickets were confirmed over 15 minutes ago, and notifyd has reported nothing about them. bookingd repeats their events twice."
          runbook: docs/runbooks/README.md#ticketswithoutoutcome
      - alert: LaneHasNoConsumers
        expr: max by (queue) (notifyd_queue_consumers{queue!="q.notify.dlq"}) == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "No worker consumes the queue {{ $labels.queue }}."
          runbook: docs/runbooks/README.md#lanehasnoconsumers
      - alert: LanePaused
        expr: max by (lane) (notifyd_lane_paused) == 1
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "The mail server rejects an instance or is unavailable. Unless another instance can send, {{ $labels.lane }} emails wait; none is lost. The table alerts has the reason."
          runbook: docs/runbooks/README.md#lanepaused
      - alert: MailOutage
        expr: |-
          sum(
            (notifyd_alerts_total{kind="mail-outage"} > 0 unless notifyd_alerts_total{kind="mail-outage"} offset 15m
              unless on (job, instance) time() - process_start_time_seconds > 900)
            or (notifyd_alerts_total{kind="mail-outage"} > 0 and on (job, instance) changes(process_start_time_seconds[15m]) > 0)
            or increase(notifyd_alerts_total{kind="mail-outage"}[15m])
          ) > 0
        labels: {severity: page}
        annotations:
          summary: "Emails to several recipients have failed, and none was accepted for a minute. They may become DEAD. The table alerts has the last reply."
          runbook: docs/runbooks/README.md#mailoutage
      - alert: BackupProviderInUse
        expr: max(notifyd_provider_in_use{provider="backup"}) == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Emails go through the backup provider. The table alerts has the reason."
          runbook: docs/runbooks/README.md#backupproviderinuse
      - alert: BackupProviderFailed
        expr: min(notifyd_backup_healthy) == 0
        for: 20m
        labels: {severity: ticket}
        annotations:
          summary: "The backup provider has failed, and may not take over. The table alerts has the reason."
          runbook: docs/runbooks/README.md#backupproviderfailed
      - alert: ProviderForced
        expr: |-
          sum(
            (notifyd_alerts_total{kind="provider-forced"} > 0 unless notifyd_alerts_total{kind="provider-forced"} offset 15m
              unless on (job, instance) time() - process_start_time_seconds > 900)
            or (notifyd_alerts_total{kind="provider-forced"} > 0 and on (job, instance) changes(process_start_time_seconds[15m]) > 0)
            or increase(notifyd_alerts_total{kind="provider-forced"}[15m])
          ) > 0
        labels: {severity: ticket}
        annotations:
          summary: "An operator has forced the primary provider, so the backup cannot take over."
          runbook: docs/runbooks/README.md#providerforced
      - alert: ProviderLimit
        expr: |-
          sum(
            (notifyd_alerts_total{kind="provider-limit"} > 0 unless notifyd_alerts_total{kind="provider-limit"} offset 15m
              unless on (job, instance) time() - process_start_time_seconds > 900)
            or (notifyd_alerts_total{kind="provider-limit"} > 0 and on (job, instance) changes(process_start_time_seconds[15m]) > 0)
            or increase(notifyd_alerts_total{kind="provider-limit"}[15m])
          ) > 0
        labels: {severity: ticket}
        annotations:
          summary: "A provider's rate limit or daily quota slows sending down. The table alerts has its reply."
          runbook: docs/runbooks/README.md#providerlimit
      - alert: InstanceCutOff
        expr: |-
          sum by (instance) (
            (notifyd_alerts_total{kind="instance-cut-off"} > 0 unless notifyd_alerts_total{kind="instance-cut-off"} offset 15m
              unless on (job, instance) time() - process_start_time_seconds > 900)
            or (notifyd_alerts_total{kind="instance-cut-off"} > 0 and on (job, instance) changes(process_start_time_seconds[15m]) > 0)
            or increase(notifyd_alerts_total{kind="instance-cut-off"}[15m])
          ) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} cannot connect or log in to its provider. Stop any rollout."
          runbook: docs/runbooks/README.md#instancecutoff
      - alert: MailServerSlow
        # 32 is the default of NOTIFYD_SLOW_SENDS.
        expr: max by (lane) (notifyd_slow_sends) >= 32
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} {{ $labels.lane }} emails wait for a slow mail server, so further emails may wait too. None is lost."
          runbook: docs/runbooks/README.md#mailserverslow
      - alert: EmailsFailingPermanently
        expr: |-
          sum(
            (notifyd_dead_letters_total{cause!="bad-address"} > 0 unless notifyd_dead_letters_total{cause!="bad-address"} offset 5m
              unless on (job, instance) time() - process_start_time_seconds > 300)
            or (notifyd_dead_letters_total{cause!="bad-address"} > 0 and on (job, instance) changes(process_start_time_seconds[5m]) > 0)
            or increase(notifyd_dead_letters_total{cause!="bad-address"}[5m])
          ) > 50
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} emails failed permanently within 5 minutes. Check the last deployment."
          runbook: docs/runbooks/README.md#emailsfailingpermanently
      - alert: CampaignFailing
        expr: |-
          sum(
            (notifyd_alerts_total{kind="campaign-failing"} > 0 unless notifyd_alerts_total{kind="campaign-failing"} offset 15m
              unless on (job, instance) time() - process_start_time_seconds > 900)
            or (notifyd_alerts_total{kind="campaign-failing"} > 0 and on (job, instance) changes(process_start_time_seconds[15m]) > 0)
            or increase(notifyd_alerts_total{kind="campaign-failing"}[15m])
          ) > 0
        labels: {severity: page}
        annotations:
          summary: "Over 10 % of a campaign's emails have failed permanently. The table alerts names the campaign."
          runbook: docs/runbooks/README.md#campaignfailing
      - alert: RelayRejectsAll
        expr: |-
          sum(
            (notifyd_alerts_total{kind="relay-rejects-all"} > 0 unless notifyd_alerts_total{kind="relay-rejects-all"} offset 15m
              unless on (job, instance) time() - process_start_time_seconds > 900)
            or (notifyd_alerts_total{kind="relay-rejects-all"} > 0 and on (job, instance) changes(process_start_time_seconds[15m]) > 0)
            or increase(notifyd_alerts_total{kind="relay-rejects-all"}[15m])
          ) > 0
        labels: {severity: page}
        annotations:
          summary: "A relay calls every address bad, so its emails fail. The table alerts names the relay."
          runbook: docs/runbooks/README.md#relayrejectsall
      - alert: MailDead
        expr: |-
          sum(
            (notifyd_alerts_total{kind="mail-dead"} > 0 unless notifyd_alerts_total{kind="mail-dead"} offset 15m
              unless on (job, instance) time() - process_start_time_seconds > 900)
            or (notifyd_alerts_total{kind="mail-dead"} > 0 and on (job, instance) changes(process_start_time_seconds[15m]) > 0)
            or increase(notifyd_alerts_total{kind="mail-dead"}[15m])
          ) > 0
        labels: {severity: ticket}
        annotations:
          summary: "An email failed permanently: no attempts left, or the mail server rejected it."
          runbook: docs/runbooks/README.md#maildead
      - alert: MailUnknown
        expr: max(notifyd_oldest_unknown_seconds) > 3600
        labels: {severity: ticket}
        annotations:
          summary: "For {{ $value }} s, it has been unknown whether an email was sent."
          runbook: docs/runbooks/README.md#mailunknown
      - alert: LogReaderFailing
        expr: max(notifyd_log_reader_failing) > 0
        labels: {severity: page}
        annotations:
          summary: "The reader of Postfix's log has stopped, or does not find the recent emails. A lost reply now causes a duplicate or an UNKNOWN email."
          runbook: docs/runbooks/log-reader-failing.md#logreaderfailing
      - alert: MailExpired
        expr: |-
          sum(
            (notifyd_alerts_total{kind="mail-expired"} > 0 unless notifyd_alerts_total{kind="mail-expired"} offset 15m
              unless on (job, instance) time() - process_start_time_seconds > 900)
            or (notifyd_alerts_total{kind="mail-expired"} > 0 and on (job, instance) changes(process_start_time_seconds[15m]) > 0)
            or increase(notifyd_alerts_total{kind="mail-expired"}[15m])
          ) > 0
        labels: {severity: ticket}
        annotations:
          summary: "An email was not sent, because its event was too old or its campaign had ended. The table alerts names it."
          runbook: docs/runbooks/README.md#mailexpired
      - alert: EventParked
        expr: |-
          sum(
            (notifyd_alerts_total{kind="event-parked"} > 0 unless notifyd_alerts_total{kind="event-parked"} offset 15m
              unless on (job, instance) time() - process_start_time_seconds > 900)
            or (notifyd_alerts_total{kind="event-parked"} > 0 and on (job, instance) changes(process_start_time_seconds[15m]) > 0)
            or increase(notifyd_alerts_total{kind="event-parked"}[15m])
          ) > 0
        labels: {severity: ticket}
        annotations:
          summary: "An event was parked: it is malformed, or it fails again and again. If it is a cancellation, the emails of its booking wait for you."
          runbook: docs/runbooks/README.md#eventparked
      - alert: ConsumerStuck
        expr: max(notifyd_bridge_batch_seconds) > 60 or max(booking_mail_events_batch_seconds) > 60
        labels: {severity: page}
        annotations:
          summary: "A service has been processing the same Kafka events for {{ $value }} s. Its log and the body of its /readyz name the cause."
          runbook: docs/runbooks/README.md#consumerstuck
      - alert: MessagePutAside
        expr: |-
          sum(
            (notifyd_alerts_total{kind=~"message-failed|message-undecodable"} > 0 unless notifyd_alerts_total{kind=~"message-failed|message-undecodable"} offset 15m
              unless on (job, instance) time() - process_start_time_seconds > 900)
            or (notifyd_alerts_total{kind=~"message-failed|message-undecodable"} > 0 and on (job, instance) changes(process_start_time_seconds[15m]) > 0)
            or increase(notifyd_alerts_total{kind=~"message-failed|message-undecodable"}[15m])
          ) > 0
        labels: {severity: ticket}
        annotations:
          summary: "A RabbitMQ message could not be handled, and was put into the dead-letter queue. The table alerts has the reason."
          runbook: docs/runbooks/README.md#messageputaside
      - alert: Panicked
        # The series of a task begins with its first panic, however old the process is.
        expr: |-
          sum by (task) (
            (notifyd_panics_total > 0 unless last_over_time(notifyd_panics_total[1d] offset 15m))
            or (notifyd_panics_total > 0 and on (job, instance) changes(process_start_time_seconds[15m]) > 0)
            or increase(notifyd_panics_total[15m])
          ) > 0
        labels: {severity: ticket}
        annotations:
          summary: "A defect ended a message, a request or a round of {{ $labels.task }}. The log has the stack."
          runbook: docs/runbooks/README.md#panicked
      - alert: QueueConflict
        expr: |-
          sum(
            (notifyd_alerts_total{kind="queue-conflict"} > 0 unless notifyd_alerts_total{kind="queue-conflict"} offset 15m
              unless on (job, instance) time() - process_start_time_seconds > 900)
            or (notifyd_alerts_total{kind="queue-conflict"} > 0 and on (job, instance) changes(process_start_time_seconds[15m]) > 0)
            or increase(notifyd_alerts_total{kind="queue-conflict"}[15m])
          ) > 0
        labels: {severity: ticket}
        annotations:
          summary: "A queue in RabbitMQ has other arguments than notifyd declares. Emails continue. Delete the queue when it is empty: it is declared again."
          runbook: docs/runbooks/README.md#queueconflict
      - alert: TicketMailReturned
        expr: |-
          sum by (event) (
            (notifyd_provider_reports_total{lane="ticket",event!="complained"} > 0 unless notifyd_provider_reports_total{lane="ticket",event!="complained"} offset 15m
              unless on (job, instance) time() - process_start_time_seconds > 900)
            or (notifyd_provider_reports_total{lane="ticket",event!="complained"} > 0 and on (job, instance) changes(process_start_time_seconds[15m]) > 0)
            or increase(notifyd_provider_reports_total{lane="ticket",event!="complained"}[15m])
          ) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} ticket emails were accepted and then {{ $labels.event }}. These customers have no ticket."
          runbook: docs/runbooks/README.md#ticketmailreturned
      - alert: MessagesReturned
        expr: |-
          sum by (lane) (
            (notifyd_provider_reports_total{lane=~"urgent|transactional|sms|urgent-sms",event!="complained"} > 0 unless notifyd_provider_reports_total{lane=~"urgent|transactional|sms|urgent-sms",event!="complained"} offset 15m
              unless on (job, instance) time() - process_start_time_seconds > 900)
            or (notifyd_provider_reports_total{lane=~"urgent|transactional|sms|urgent-sms",event!="complained"} > 0 and on (job, instance) changes(process_start_time_seconds[15m]) > 0)
            or increase(notifyd_provider_reports_total{lane=~"urgent|transactional|sms|urgent-sms",event!="complained"}[15m])
          ) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} messages of lane {{ $labels.lane }} were accepted and then not delivered. The table provider_reports has the reasons."
          runbook: docs/runbooks/README.md#messagesreturned
      - alert: ReportsNotRecorded
        expr: |-
          sum by (result) (
            (notifyd_webhooks_total{result=~"refused|unreadable"} > 0 unless notifyd_webhooks_total{result=~"refused|unreadable"} offset 1h
              unless on (job, instance) time() - process_start_time_seconds > 3600)
            or (notifyd_webhooks_total{result=~"refused|unreadable"} > 0 and on (job, instance) changes(process_start_time_seconds[1h]) > 0)
            or increase(notifyd_webhooks_total{result=~"refused|unreadable"}[1h])
          ) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} webhooks or bounce emails were {{ $labels.result }} within an hour. Bounces and complaints may be missing. The log has the reason."
          runbook: docs/runbooks/README.md#reportsnotrecorded
      - alert: UnsubscribesRefused
        expr: |-
          sum(
            (notifyd_unsubscribes_total{result="refused"} > 0 unless notifyd_unsubscribes_total{result="refused"} offset 1h
              unless on (job, instance) time() - process_start_time_seconds > 3600)
            or (notifyd_unsubscribes_total{result="refused"} > 0 and on (job, instance) changes(process_start_time_seconds[1h]) > 0)
            or increase(notifyd_unsubscribes_total{result="refused"}[1h])
          ) >= 5 > (sum(increase(notifyd_unsubscribes_total{result="stored"}[1h])) / 4 or vector(0))
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} unsubscribes were refused within an hour, more than a fifth of all. Check NOTIFYD_UNSUBSCRIBE_KEY and the proxy."
          runbook: docs/runbooks/README.md#unsubscribesrefused
      - alert: UnsubscribesFailed
        expr: |-
          sum(
            (notifyd_unsubscribes_total{result="failed"} > 0 unless notifyd_unsubscribes_total{result="failed"} offset 1h
              unless on (job, instance) time() - process_start_time_seconds > 3600)
            or (notifyd_unsubscribes_total{result="failed"} > 0 and on (job, instance) changes(process_start_time_seconds[1h]) > 0)
            or increase(notifyd_unsubscribes_total{result="failed"}[1h])
          ) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} unsubscribes were not stored within an hour, and may not be repeated. The log has their keys."
          runbook: docs/runbooks/README.md#unsubscribesfailed
      - alert: SMSCapReached
        expr: |-
          sum(
            (notifyd_alerts_total{kind="sms-cap"} > 0 unless notifyd_alerts_total{kind="sms-cap"} offset 15m
              unless on (job, instance) time() - process_start_time_seconds > 900)
            or (notifyd_alerts_total{kind="sms-cap"} > 0 and on (job, instance) changes(process_start_time_seconds[15m]) > 0)
            or increase(notifyd_alerts_total{kind="sms-cap"}[15m])
          ) > 0
        labels: {severity: page}
        annotations:
          summary: "A cap refuses SMS, which become DEAD. The table alerts names the cap. Look for abuse before you raise it."
          runbook: docs/runbooks/README.md#smscapreached
      - alert: MarketingMailsReturned
        # The provider stops senders above 4 %. Below 20 emails, a percentage says little.
        expr: >-
          sum(increase(notifyd_provider_reports_total{lane="marketing",event!="complained"}[1h])) > 20
          and sum(increase(notifyd_provider_reports_total{lane="marketing",event!="complained"}[1h]))
          > 0.04 * sum(increase(notifyd_sends_total{lane="marketing",outcome="accepted"}[1h]))
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} marketing emails returned within an hour, more than 4 %. The provider may stop all emails, tickets too. Check the age of the list."
          runbook: docs/runbooks/README.md#marketingmailsreturned
      - alert: MarketingComplaints
        # The provider stops senders above 0.08 %.
        expr: >-
          sum(increase(notifyd_provider_reports_total{lane="marketing",event="complained"}[1d])) > 3
          and sum(increase(notifyd_provider_reports_total{lane="marketing",event="complained"}[1d]))
          > 0.0008 * sum(increase(notifyd_sends_total{lane="marketing",outcome="accepted"}[1d]))
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} recipients marked marketing as spam within a day, more than 0.08 %. Stop the campaign: the provider may stop all emails, tickets too."
          runbook: docs/runbooks/README.md#marketingcomplaints
      - alert: StaleEvents
        expr: |-
          sum(
            (notifyd_bridge_events_total{result="stale"} > 0 unless notifyd_bridge_events_total{result="stale"} offset 5m
              unless on (job, instance) time() - process_start_time_seconds > 300)
            or (notifyd_bridge_events_total{result="stale"} > 0 and on (job, instance) changes(process_start_time_seconds[5m]) > 0)
            or increase(notifyd_bridge_events_total{result="stale"}[5m])
          ) > 10
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} events were too old, so their emails were not sent. Check whether Kafka offsets were reset."
          runbook: docs/runbooks/README.md#staleevents
      - alert: ManyDuplicateEvents
        expr: |-
          sum(
            (notifyd_bridge_events_total{result="duplicate"} > 0 unless notifyd_bridge_events_total{result="duplicate"} offset 5m
              unless on (job, instance) time() - process_start_time_seconds > 300)
            or (notifyd_bridge_events_total{result="duplicate"} > 0 and on (job, instance) changes(process_start_time_seconds[5m]) > 0)
            or increase(notifyd_bridge_events_total{result="duplicate"}[5m])
          ) > 1000
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} events arrived again, and caused no emails. Check whether Kafka offsets were reset."
          runbook: docs/runbooks/README.md#manyduplicateevents
      - alert: SweeperRescues
        expr: |-
          sum by (cause) (
            (notifyd_sweeper_rescues_total > 0 unless notifyd_sweeper_rescues_total offset 15m
              unless on (job, instance) time() - process_start_time_seconds > 900)
            or (notifyd_sweeper_rescues_total > 0 and on (job, instance) changes(process_start_time_seconds[15m]) > 0)
            or increase(notifyd_sweeper_rescues_total[15m])
          ) > 10
        labels: {severity: ticket}
        annotations:
          summary: "Only the sweeper recovered {{ $value }} emails ({{ $labels.cause }}). If there was no outage, look for a defect."
          runbook: docs/runbooks/README.md#sweeperrescues
      - alert: LeaseTooShort
        expr: >-
          histogram_quantile(0.999, sum by (lane, le) (rate(notifyd_claim_seconds_bucket[1d])))
          > on() group_left() 0.8 * max(notifyd_limit_seconds{limit="lease"})
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "Workers need {{ $value }} s for a {{ $labels.lane }} email (p99.9), close to the lease. Other workers may soon take emails from healthy workers."
          runbook: docs/runbooks/README.md#leasetooshort
      - alert: DatabasePoolExhausted
        # Not for pool marketing: campaigns are meant to wait at their limit.
        expr: sum by (instance) (rate(notifyd_db_pool_wait_seconds_total{pool="main"}[5m])) > 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Workers wait for database connections, {{ $value }} s per second in total."
          runbook: docs/runbooks/README.md#databasepoolexhausted
      - alert: SamplesFailing
        expr: sum by (instance, source) (increase(notifyd_sample_failures_total[3m])) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} cannot read its gauges from {{ $labels.source }}, so the rules on them may stay silent."
          runbook: docs/runbooks/README.md#samplesfailing
      - alert: ServiceDown
        # A target fails, a job of the last day has vanished, or there is no sender at all.
        expr: >-
          up{job=~"bookingd|notifyd|monolithd"} == 0
          or on (job) (count by (job) (last_over_time(notifyd_limit_seconds[1d])) unless count by (job) (notifyd_limit_seconds))
          or on (job) (count by (job) (last_over_time(outbox_relay_leading[1d])) unless count by (job) (outbox_relay_leading))
          or on () label_replace(absent(notifyd_limit_seconds), "job", "notifyd or monolithd", "", "")
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.job }} does not respond."
          runbook: docs/runbooks/README.md#servicedown
