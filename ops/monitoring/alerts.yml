# Alerts for Holdfast: one node, or a cluster of any size. docs/guides/monitoring.md has the scrape configuration.
# All nodes of a cluster are one job, whose name begins with "holdfast".
#
# critical  mail has stopped, or one more failure will stop it: act immediately
# warning   act within a day
# info      a reminder
#
# Reports from several nodes are one alert. If a partition makes them disagree, the majority's view counts.
groups:
  - name: holdfast-nodes
    rules:
      - alert: HoldfastDown
        expr: max by (job) (up{job=~"holdfast.*"}) == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: >-
            No node of {{ $labels.job }} answers: the cluster is down, or Prometheus cannot reach it.
          runbook_url: file:///usr/share/doc/holdfast/docs/operating.md#a-node-does-not-answer

      # A node that its peers cannot reach either has its own alert.
      - alert: HoldfastNodeNotWatched
        expr: >-
          count by (job) (up{job=~"holdfast.*"} == 0)
          > on (job) (max by (job) (holdfast_nodes) - max by (job) (holdfast_nodes_heard))
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            Prometheus gets no answer from
            {{- range query (printf "up{job=%q} == 0" $labels.job) | sortByLabel "instance" }} {{ .Labels.instance }}{{ end }},
            although its peers reach it. Mail is flowing.
          runbook_url: file:///usr/share/doc/holdfast/docs/operating.md#a-node-does-not-answer

      - alert: HoldfastNoLeader
        expr: min by (job) (holdfast_groups_without_leader) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            No quorum: {{ $value }} groups of {{ $labels.job }} have no leader. Start the nodes that are down.
          runbook_url: file:///usr/share/doc/holdfast/docs/runbooks/lost-majority.md

      - alert: HoldfastNodeMissing
        expr: >-
          avg by (job, node) (holdfast_peer_heard) < 0.5
          and on (job) max by (job) (holdfast_nodes_may_fail) == 0
          unless on (job) min by (job) (holdfast_groups_without_leader) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: >-
            Node {{ $labels.node }} of {{ $labels.job }} is unreachable. Another failure would lose quorum.
          runbook_url: file:///usr/share/doc/holdfast/docs/runbooks/lost-node.md

      - alert: HoldfastNodeMissing
        expr: >-
          avg by (job, node) (holdfast_peer_heard) < 0.5
          and on (job) max by (job) (holdfast_nodes_may_fail) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: >-
            Node {{ $labels.node }} of {{ $labels.job }} is unreachable. Further failures tolerated:
            {{- range query (printf "max(holdfast_nodes_may_fail{job=%q})" $labels.job) }} {{ .Value }}{{ end }}.
          runbook_url: file:///usr/share/doc/holdfast/docs/runbooks/lost-node.md

      # A lack of votes has its own alerts.
      - alert: HoldfastRedundancyLost
        expr: >-
          min by (job) (holdfast_redundancy_lost) == 1
          and on (job) max by (job) (holdfast_nodes_may_fail) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: >-
            Another failure could stop the mail of {{ $labels.job }}. Run holdfast overview.
          runbook_url: file:///usr/share/doc/holdfast/docs/guides/cluster.md

      # Some scrapes find the node down.
      - alert: HoldfastNodeCrashes
        expr: max by (job, instance) (max_over_time(holdfast_node_problems{kind="crashes"}[10m])) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} has crashed at least three times within an hour.
          runbook_url: file:///usr/share/doc/holdfast/docs/runbooks/lost-node.md

      - alert: HoldfastRestartWouldFail
        expr: max by (job, instance) (holdfast_node_problems{kind=~"peer_certificate|next_start_fails"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $labels.instance }} would not start or reconnect after a restart. Run holdfast doctor.
          runbook_url: file:///usr/share/doc/holdfast/docs/guides/doctor.md

      - alert: HoldfastRebuildStalled
        expr: >-
          max by (job, node) (holdfast_rebuild_steps_left) > 0
          and max by (job, node) (changes(holdfast_rebuild_steps_left[5m])) == 0
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: >-
            The rebuild of node {{ $labels.node }} of {{ $labels.job }} has made no progress for 15 minutes.
          runbook_url: file:///usr/share/doc/holdfast/docs/runbooks/lost-node.md

      - alert: HoldfastReplicasDiverged
        expr: max by (job) (holdfast_peers_diverged) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            Nodes of {{ $labels.job }} have different histories, and some accepted mail may not be delivered. Keep all data directories.
          runbook_url: file:///usr/share/doc/holdfast/docs/runbooks/divergent-replicas.md

      - alert: HoldfastClusterSplit
        expr: max by (job) (holdfast_node_problems{kind="cluster_split"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            Nodes of {{ $labels.job }} from before a recovery are running again, and may have the only copy of some mail. Keep all data directories.
          runbook_url: file:///usr/share/doc/holdfast/docs/runbooks/lost-majority.md#the-other-nodes-return

      - alert: HoldfastReplicationStalled
        expr: >-
          max by (job, node) (avg_over_time(holdfast_replication_stalled[3m])) > 0.5
          unless on (job) max by (job) (holdfast_peers_diverged) > 0
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: >-
            Node {{ $labels.node }} of {{ $labels.job }} is running, but its replication is stalled. It does not count towards fault tolerance.
          runbook_url: file:///usr/share/doc/holdfast/docs/runbooks/stalled-replication.md

      # Stalled and unreachable nodes have their own alerts.
      - alert: HoldfastReplicationLag
        expr: >-
          max by (job, node) (holdfast_replication_lag_entries) > 1000
          unless max by (job, node) (avg_over_time(holdfast_replication_stalled[3m])) > 0.5
          unless avg by (job, node) (holdfast_peer_heard) < 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            Node {{ $labels.node }} of {{ $labels.job }} is {{ $value }} log entries behind. Check its disk and its links.
          runbook_url: file:///usr/share/doc/holdfast/docs/runbooks/stalled-replication.md

      - alert: HoldfastOverloaded
        expr: sum by (job) (holdfast_overloaded) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            Overloaded nodes of {{ $labels.job }}: {{ $value }}. Their groups move to other nodes.
          runbook_url: file:///usr/share/doc/holdfast/docs/runbooks/overloaded-node.md

      - alert: HoldfastDiskNearlyFull
        expr: holdfast_disk_free_bytes < 3 * holdfast_disk_reserve_bytes
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            The mail queue's disk on {{ $labels.instance }} has {{ $value | humanize1024 }}B free. The node refuses mail when only the reserve is left.
          runbook_url: file:///usr/share/doc/holdfast/docs/runbooks/full-disk.md

      - alert: HoldfastStoreDamaged
        expr: holdfast_scrub_unrepaired > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: >-
            The store of {{ $labels.instance }} has damage that could not be repaired. Run `holdfast cluster scrub --watch`.
          runbook_url: file:///usr/share/doc/holdfast/docs/runbooks/damaged-body.md

      - alert: HoldfastStoreRepaired
        expr: increase(holdfast_scrub_repaired_total[1d]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            A scrub has repaired damaged data on {{ $labels.instance }}. Check its disk.
          runbook_url: file:///usr/share/doc/holdfast/docs/runbooks/damaged-body.md

      - alert: HoldfastScrubBehind
        expr: holdfast_scrub_behind == 1 unless holdfast_scrub_unrepaired > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: >-
            The scrub of {{ $labels.instance }} fails or is too slow, so damage may go unnoticed.
          runbook_url: file:///usr/share/doc/holdfast/docs/runbooks/damaged-body.md

      - alert: HoldfastBackupFailing
        expr: holdfast_backup_failing == 1
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: >-
            The nightly backup of {{ $labels.instance }} fails. `holdfast status` shows why.
          runbook_url: file:///usr/share/doc/holdfast/docs/guides/backup.md#nightly-backups

      - alert: HoldfastClockOff
        expr: abs(holdfast_clock_ahead_seconds) > 5
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: >-
            The clock of {{ $labels.instance }} is {{ $value | humanizeDuration }} off the other nodes'. At 30 seconds the node refuses mail.
          runbook_url: file:///usr/share/doc/holdfast/docs/runbooks/overloaded-node.md

      - alert: HoldfastAcmeFailing
        expr: max by (job) (holdfast_acme_names_failing) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: >-
            ACME fails to obtain or renew a certificate of {{ $labels.job }}. `holdfast acme status` gives the reason.
          runbook_url: file:///usr/share/doc/holdfast/docs/guides/public-certificates.md#an-order-fails

      - alert: HoldfastCertificateEnds
        expr: min by (job, use) (holdfast_certificate_days_left < holdfast_certificate_warning_days)
        labels:
          severity: '{{ if lt $value 3.0 }}critical{{ else }}warning{{ end }}'
        annotations:
          summary: >-
            The {{ $labels.use }} certificate
            {{- if lt $value 0.0 }} has expired{{ else if lt $value 2.0 }} expires within two days
            {{- else }} expires in {{ printf "%.0f" $value }} days{{ end }} on
            {{- range query (printf "holdfast_certificate_days_left{job=%q,use=%q} < (%s)" $labels.job $labels.use
            "holdfast_certificate_warning_days or holdfast_certificate_days_left * 0 + 14")
            | sortByLabel "instance" }} {{ .Labels.instance }}{{ end }}.
          runbook_url: file:///usr/share/doc/holdfast/docs/guides/public-certificates.md#expiry

      - alert: HoldfastCertificateMissing
        expr: holdfast_certificate_missing == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} has no TLS certificate for its hostname. `holdfast status` there gives the next step.
          runbook_url: file:///usr/share/doc/holdfast/docs/guides/public-certificates.md#a-node-without-a-certificate

  - name: holdfast-receiving
    rules:
      - alert: HoldfastNoMailTaken
        expr: >-
          max by (job) (holdfast_ready) == 0
          unless on (job) min by (job) (holdfast_groups_without_leader) > 0
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: >-
            No node of {{ $labels.job }} accepts mail. `holdfast status` on any node gives the reason.
          runbook_url: file:///usr/share/doc/holdfast/docs/operating.md#a-node-refuses-mail

      # Partitions, full disks and wrong clocks have their own alerts.
      - alert: HoldfastNodeTakesNoMail
        expr: >-
          holdfast_ready == 0
          and on (job) max by (job) (holdfast_ready) == 1
          unless holdfast_store_only == 1
          unless holdfast_groups_without_leader > 0
          unless holdfast_disk_free_bytes < 3 * holdfast_disk_reserve_bytes
          unless abs(holdfast_clock_ahead_seconds) > 5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} refuses mail; it may still be drained. `holdfast status` on it gives the reason.
          runbook_url: file:///usr/share/doc/holdfast/docs/operating.md#a-node-refuses-mail

      - alert: HoldfastMailRefused
        expr: >-
          sum by (job) (increase(holdfast_refused_total{reason=~"no_room|failed"}[5m])
                        unless on (job, instance) holdfast_ready == 0)
          > on (job) 0.01 * sum by (job) (increase(holdfast_messages_accepted_total[5m]))
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $labels.job }} deferred clients because it cannot store their mail: {{ $value | humanize }} times in 5 minutes.
          runbook_url: file:///usr/share/doc/holdfast/docs/operating.md#a-node-refuses-mail

      # A pause by an operator needs no alert.
      - alert: HoldfastUserStopped
        expr: max by (job, user) (holdfast_user_stopped{by="node"}) > 0
        labels:
          severity: warning
        annotations:
          summary: >-
            User {{ $labels.user }} of {{ $labels.job }} was paused for unknown recipients. Its password may be stolen.
          runbook_url: file:///usr/share/doc/holdfast/docs/runbooks/stolen-password.md

  - name: holdfast-sending
    rules:
      # Requires recent mail, so that one old message to a dead domain does not fire the alert.
      - alert: HoldfastNothingDelivered
        expr: >-
          max by (job) (holdfast_queue_recipients) > 0
          and on (job) sum by (job) (increase(holdfast_messages_accepted_total[30m])) >= 5
          and on (job) sum by (job) (increase(holdfast_recipients_delivered_total[30m])) == 0
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $labels.job }} accepts mail but has delivered none for 30 minutes; {{ $value }} recipients are queued.
          runbook_url: file:///usr/share/doc/holdfast/docs/runbooks/stuck-destination.md

      # A few recipients may just have full mailboxes.
      - alert: HoldfastMailWaits
        expr: >-
          max by (job, provider) (holdfast_provider_oldest_seconds{provider!="other"}) > 3600
          and on (job, provider) sum by (job, provider) (holdfast_provider_recipients) >= 10
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            Mail to {{ $labels.provider }} is delayed, the oldest for {{ $value | humanizeDuration }}.
          runbook_url: file:///usr/share/doc/holdfast/docs/runbooks/stuck-destination.md

      - alert: HoldfastManyRefused
        expr: >-
          sum by (job) (increase(holdfast_bounces_total[1h]))
          / on (job) (sum by (job) (increase(holdfast_bounces_total[1h]))
                      + on (job) sum by (job) (increase(holdfast_recipients_delivered_total[1h])))
          > 0.05
          and on (job) sum by (job) (increase(holdfast_bounces_total[1h])) >= 20
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            Receivers rejected {{ $value | humanizePercentage }} of the mail of {{ $labels.job }} in the last hour. A bounce rate over 5 % harms your reputation.
          runbook_url: file:///usr/share/doc/holdfast/docs/guides/refused-mail.md

      - alert: HoldfastMailUnreported
        expr: max by (job) (holdfast_unreported_recipients{kind="failed"}) > 0
        labels:
          severity: warning
        annotations:
          summary: >-
            Mail has failed, and its sender was not told. See `holdfast kept list --unreported`.
          runbook_url: file:///usr/share/doc/holdfast/docs/runbooks/recover-mail.md

      - alert: HoldfastMailQuarantined
        expr: max by (job) (holdfast_quarantined_recipients) > 0
        labels:
          severity: warning
        annotations:
          summary: >-
            Mail is quarantined. See `holdfast queue list --state held`.
          runbook_url: file:///usr/share/doc/holdfast/docs/runbooks/recover-mail.md

      - alert: HoldfastHostedMailExpiring
        expr: max by (job) (holdfast_expiring_recipients) > 0
        labels:
          severity: warning
        annotations:
          summary: >-
            Mail for a hosted domain expires soon. See `holdfast status`.
          runbook_url: file:///usr/share/doc/holdfast/docs/runbooks/recover-mail.md

      - alert: HoldfastHostedMailboxFull
        expr: max by (job) (holdfast_mailbox_full_recipients) > 0
        labels:
          severity: warning
        annotations:
          summary: >-
            Mail for a hosted domain waits for a full mailbox. See `holdfast status`.
          runbook_url: file:///usr/share/doc/holdfast/docs/runbooks/recover-mail.md

      - alert: HoldfastUnreportedEvicted
        expr: time() - max by (job) (holdfast_unreported_evicted_timestamp_seconds > 0) < 86400
        labels:
          severity: warning
        annotations:
          summary: >-
            Failed mail was evicted from a full disk, and its sender was not told.
          runbook_url: file:///usr/share/doc/holdfast/docs/runbooks/recover-mail.md

      - alert: HoldfastKeptCopiesEvicted
        expr: min by (job) (increase(holdfast_kept_evicted_bytes_total[1d])) > 0
        labels:
          severity: warning
        annotations:
          summary: >-
            Kept copies were evicted from a full disk, so less mail can be redelivered. See `holdfast kept show`.
          runbook_url: file:///usr/share/doc/holdfast/docs/runbooks/recover-mail.md

      - alert: HoldfastMailingPaused
        expr: max by (job) (holdfast_automatic_actions{kind="mailing_pause"}) > 0
        labels:
          severity: warning
        annotations:
          summary: >-
            A mailing has paused itself, and waits to be resumed or cancelled. See `holdfast action list`.
          runbook_url: file:///usr/share/doc/holdfast/docs/guides/refused-mail.md

      - alert: HoldfastRelayRefused
        expr: max by (job) (holdfast_automatic_actions{kind=~"address_pause|route_fault"}) > 0
        labels:
          severity: warning
        annotations:
          summary: >-
            A next hop refuses this relay or one of its addresses. See `holdfast action list`.
          runbook_url: file:///usr/share/doc/holdfast/docs/guides/refused-mail.md

      - alert: HoldfastReceiverRefusesUs
        expr: max by (job, mail) (holdfast_pause_seconds_left{by="node"}) > 0
        labels:
          severity: warning
        annotations:
          summary: >-
            Delivery is paused because a receiver rejects all mail: {{ $labels.mail }}. See `holdfast status`.
          runbook_url: file:///usr/share/doc/holdfast/docs/guides/refused-mail.md

      - alert: HoldfastPrimaryDown
        # The value is the time until the first message expires.
        expr: >-
          min by (job, primary) (holdfast_primary_first_expiry_timestamp_seconds - time())
          and on (job, primary) holdfast_primary_down_since_timestamp_seconds
          unless on (job, primary) holdfast_primary_paused_domains > 0
          unless on (job) holdfast_primaries_network_suspected == 1
        labels:
          severity: '{{ if lt $value 172800.0 }}critical{{ else }}warning{{ end }}'
        annotations:
          summary: >-
            The primary {{ $labels.primary }} is down. Its first queued message expires in
            {{ $value | humanizeDuration }}.
          runbook_url: file:///usr/share/doc/holdfast/docs/guides/primary-outages.md#a-primary-is-down

      - alert: HoldfastPrimariesFailTogether
        expr: max by (job) (holdfast_primaries_network_suspected) == 1
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: >-
            Most primaries of {{ $labels.job }} fail at once. Check its network and DNS; the contacts were not told.
          runbook_url: file:///usr/share/doc/holdfast/docs/guides/primary-outages.md#a-primary-is-down

      - alert: HoldfastDomainsNotReady
        expr: max by (job) (holdfast_readiness_problems) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Hosted domains of {{ $labels.job }} have failed the readiness check. Run `holdfast overview`.
          runbook_url: file:///usr/share/doc/holdfast/docs/guides/domain-check.md#hosted-domains

      - alert: HoldfastDirectoryStale
        expr: max by (job) (holdfast_directories_stale) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The copy of an LDAP directory in {{ $labels.job }} is stale. Run `holdfast directory list`.
          runbook_url: file:///usr/share/doc/holdfast/docs/guides/directory.md#when-a-read-fails

      - alert: HoldfastPrimaryPaused
        expr: max by (job, primary) (holdfast_primary_paused_domains) > 0
        labels:
          severity: critical
        annotations:
          summary: >-
            The primary {{ $labels.primary }} refuses known recipients. Paused domains: {{ $value }}.
          runbook_url: file:///usr/share/doc/holdfast/docs/guides/primary-outages.md#a-primary-returns-without-its-mailboxes

      - alert: HoldfastPrimaryRefusesMail
        expr: max by (job, primary) (holdfast_primary_refused_domains) > 0
        labels:
          severity: critical
        annotations:
          summary: >-
            The primary {{ $labels.primary }} answers, but refuses queued mail. Domains: {{ $value }}.
          runbook_url: file:///usr/share/doc/holdfast/docs/guides/primary-outages.md#a-primary-refuses-the-relay

      - alert: HoldfastPoolWithoutAddress
        expr: min by (job) (holdfast_pools_without_address) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: >-
            IP pools without a usable address: {{ $value }}. Their mail waits, or uses the fallback pool.
          runbook_url: file:///usr/share/doc/holdfast/docs/guides/ip-pools.md#when-a-node-fails

      - alert: HoldfastPoolAddressUnusable
        expr: >-
          min by (job) (holdfast_pool_addresses_unusable) > 0
          unless on (job) min by (job) (holdfast_pools_without_address) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: >-
            Pool addresses that no running node holds, or that several hold: {{ $value }}. The others send the mail.
          runbook_url: file:///usr/share/doc/holdfast/docs/guides/ip-pools.md#when-a-node-fails

      - alert: HoldfastDkimRecordMissing
        expr: max by (job, domain) (holdfast_dkim_records_missing) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            The DKIM record of {{ $labels.domain }} is missing from DNS: large receivers may reject its mail.
          runbook_url: file:///usr/share/doc/holdfast/docs/guides/dkim.md#a-dns-record-is-missing

      - alert: HoldfastLoginRefused
        expr: max by (job, next_hop) (holdfast_next_hop_login_refused) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $labels.next_hop }} rejects SMTP AUTH from {{ $labels.job }}: its mail is deferred, or takes a fallback.
          runbook_url: file:///usr/share/doc/holdfast/docs/guides/providers.md#authentication-fails

      - alert: HoldfastBlocklistDisabled
        expr: max by (job, list) (holdfast_blocklist_disabled) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            The DNS blocklist {{ $labels.list }} of {{ $labels.job }} is disabled: the clients that it lists are accepted.
          runbook_url: file:///usr/share/doc/holdfast/docs/guides/blocklists.md#a-blocklist-is-disabled

      - alert: HoldfastMilterDown
        expr: holdfast_milters_down > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} cannot use a milter: it defers mail, or accepts it unfiltered.
          runbook_url: file:///usr/share/doc/holdfast/docs/guides/spam-filtering.md

      - alert: HoldfastPolicyServerDown
        expr: holdfast_policy_servers_down > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} cannot use a policy server: it defers mail, or accepts it unchecked.
          runbook_url: file:///usr/share/doc/holdfast/docs/guides/policy-servers.md#when-a-server-is-down

      - alert: HoldfastWebhookFailing
        expr: max by (job, webhook) (holdfast_webhook_failing_seconds) > 900
        labels:
          severity: warning
        annotations:
          summary: >-
            The webhook {{ $labels.webhook }} of {{ $labels.job }} has been failing for over 15 minutes:
            see `holdfast webhook list`.
          runbook_url: file:///usr/share/doc/holdfast/docs/guides/webhooks.md#a-webhook-is-failing

      - alert: HoldfastWebhookGone
        expr: max by (job, webhook) (holdfast_webhook_gone) > 0
        labels:
          severity: warning
        annotations:
          summary: >-
            The webhook {{ $labels.webhook }} of {{ $labels.job }} is paused, because its receiver answered 410.
          runbook_url: file:///usr/share/doc/holdfast/docs/guides/webhooks.md#a-webhook-is-failing

      - alert: HoldfastSecretEnds
        expr: min by (job, secret) (holdfast_secret_days_left) < 30
        labels:
          severity: '{{ if lt $value 7.0 }}critical{{ else }}warning{{ end }}'
        annotations:
          summary: >-
            The secret {{ $labels.secret }} of {{ $labels.job }}
            {{- if lt $value 0.0 }} has expired{{ else if lt $value 2.0 }} expires within two days
            {{- else }} expires in {{ printf "%.0f" $value }} days{{ end }}: set a new value with `holdfast secret set`.
          runbook_url: file:///usr/share/doc/holdfast/docs/guides/secrets.md#set-list-remove

      - alert: HoldfastStillPaused
        expr: max by (job, mail) (holdfast_pause_seconds_left{by="operator"}) > 0
        for: 4h
        labels:
          severity: info
        annotations:
          summary: >-
            Delivery has been paused for over 4 hours: {{ $labels.mail }}. It resumes in
            {{ $value | humanizeDuration }}.
          runbook_url: file:///usr/share/doc/holdfast/docs/runbooks/stuck-destination.md
