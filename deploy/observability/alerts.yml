# Alerts for Esker. `severity: critical` is for a page: clients are refused, or data is at risk now. `warning` can wait for
# the morning. Each is tested in alerts_test.yml: promtool test rules alerts_test.yml
groups:
  - name: esker-availability
    rules:
      - alert: EskerNodeDown
        expr: up{job=~"esker.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "The console does not answer. Others serve on as long as a majority is there; until the node is back, one failure fewer is survived."
      - alert: EskerDown
        expr: max by (job) (up{job=~"esker.*"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node of {{ $labels.job }} answers"
          description: "All nodes are down, or Prometheus does not reach them. Nothing is served until a majority runs again; nothing is lost. Start all of them: each says in its log what it waits for."
      - alert: EskerNoQuorum
        expr: min by (job) (esker_cluster_metadata_silent_seconds) > 10
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "No node of {{ $labels.job }} hears a majority of the metadata nodes"
          description: "Nothing is answered until a majority of the nodes that vote is back; nothing is lost. `esker admin status` tells which nodes are missing."
      - alert: EskerGroupUnavailable
        expr: max by (job) (esker_gateway_silent_groups unless on (job, instance) (esker_cluster_metadata_silent_seconds > 10)) > 0 or max by (job) (esker_cluster_groups_without_quorum) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Raft groups of {{ $labels.job }} don't answer: {{ $value }}"
          description: "Requests for its buckets get 503 until a majority of its voters is back; nothing is lost. `esker admin status` names the group and its buckets."
      - alert: EskerNodeCutOff
        expr: esker_cluster_metadata_silent_seconds > 10 and on (job) (min by (job) (esker_cluster_metadata_silent_seconds) <= 10)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is cut off from the metadata nodes"
          description: "Others hear a leader and this node does not: its gateway answers 503. Look at the network between it and the others."
      - alert: EskerWritesUnavailable
        expr: min by (job) (esker_cluster_placement_groups_unwritable) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} placement groups of {{ $labels.job }} take no data"
          description: "For these, no majority of the storage nodes answers with a disk that takes data: writes of objects that belong there fail."
      - alert: EskerErrors
        expr: sum by (job) (rate(esker_gateway_requests_total{status=~"5..",status!="501"}[5m])) / sum by (job) (rate(esker_gateway_requests_total[5m])) > 0.01
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.job }} fail"
          description: "More than one request of a hundred is answered with a server error. esker_gateway_errors_total tells the codes, the nodes' logs the causes."
      - alert: EskerRestarts
        expr: changes(process_start_time_seconds{job=~"esker.*"}[15m]) > 2
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has started {{ $value }} times in 15 minutes"
          description: "Its log says why it ends."

  - name: esker-data
    rules:
      - alert: EskerUnderReplicated
        expr: max by (job) (esker_cluster_placement_groups_under_replicated) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} placement groups of {{ $labels.job }} lack a replica"
          description: "A disk failed or a node was lost or removed, and what it held is not rebuilt. If no other node can take its place, replace the disk or add a node."
      - alert: EskerHostHasMajority
        expr: max by (job) (esker_cluster_hosts_with_majority) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "One machine has a majority of the voters or replicas of {{ $labels.job }}"
          description: "Its failure would stop the service. `esker admin status` names it. Move nodes to other machines, or correct their --host."
      - alert: EskerNodeLost
        expr: max by (job) (esker_cluster_nodes{state="lost"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} nodes of {{ $labels.job }} are lost"
          description: "They were silent for too long, or an operator gave them up. What they held is being rebuilt, if other nodes have room."
      - alert: EskerDataDamaged
        expr: increase(esker_storage_scrub_corrupt_total[1h]) > 0 or increase(esker_storage_corrupt_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "A read or a scrub found damaged data on {{ $labels.instance }}"
          description: "It is fetched anew from other nodes. A disk that damages data should be replaced."
      - alert: EskerDataUnreadable
        expr: increase(esker_cluster_unreadable_blobs_total[1h]) > 0 or increase(esker_gateway_unopened_blocks_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} found data without a readable replica"
          description: "Every replica that answers is damaged or missing. Bring back the nodes that are down before anything else; their replicas may be the last ones. esker accept-loss lists the versions."
      - alert: EskerIndexCorrupt
        expr: esker_kv_corrupt > 0
        labels: {severity: critical}
        annotations:
          summary: "The index of {{ $labels.instance }} is corrupt"
          description: "Check its disk. A node of a cluster rebuilds its index from the others; a lone node needs esker recover."
      - alert: EskerRepairsStuck
        expr: max by (job) (esker_metadata_repairs) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} late replicas of {{ $labels.job }} are not repaired"
          description: "They are repaired within minutes if their node is there and takes data."
      - alert: EskerShardsMissing
        expr: max by (job) (esker_erasure_stripes_damaged) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} stripes of {{ $labels.job }} lack a shard"
          description: "A node is down, or its shards are not rebuilt yet. If no other node can take them, replace it or add one. `esker admin erasure status` names it."
      - alert: EskerNoSpareShard
        expr: max by (job) (esker_erasure_stripes_without_spare) > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} stripes of {{ $labels.job }} have no spare shard"
          description: "One more failure makes them unreadable. Bring back or replace the nodes that are down, and restart no others."
      - alert: EskerCodingBacklogGrows
        expr: sum by (job) (delta(esker_erasure_backlog_bytes[1h])) > 0
        for: 3h
        labels: {severity: warning}
        annotations:
          summary: "Replicas of {{ $labels.job }} arrive faster than they are coded"
          description: "They take more space meanwhile. Look for a node that is down, a paused job `coding`, or too low an --erasure-rate."
      - alert: EskerReplicasDisagree
        expr: sum by (job) (esker_erasure_disputed_blobs) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The replicas of {{ $value }} blobs of {{ $labels.job }} differ"
          description: "No majority has the same bytes, so they are not coded. The log names them. Check the nodes' memory, and compare the objects with a backup."

  - name: esker-disks
    rules:
      - alert: EskerDiskFailed
        expr: esker_storage_disk_in_use == 0
        labels: {severity: critical}
        annotations:
          summary: "The disk {{ $labels.disk }} of {{ $labels.instance }} failed"
          description: "A write could not be made durable, or the disk could not be used when the node started. It takes no data; what it has moves to other disks or nodes. Repair or replace it, then run `esker admin disk replace` if it is a --disk, or else start the node again."
      - alert: EskerDiskNearlyFull
        expr: esker_storage_free_bytes / esker_storage_capacity_bytes < 0.15
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the disk {{ $labels.disk }} of {{ $labels.instance }} is free"
          description: "Add a node, a disk or space. Deleting objects frees space only after the grace time, and only if no version keeps the data."
      - alert: EskerDiskFull
        expr: increase(esker_storage_refused_full_total[5m]) > 0 or increase(esker_metadata_refused_appends_total[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses data because its disks are full"
          description: "Reads and deletes go on. Writes go on too as long as a majority of each blob's nodes has space."
      - alert: EskerDiskFillsUp
        expr: predict_linear(esker_storage_free_bytes[6h], 86400) < 0 and esker_storage_free_bytes / esker_storage_capacity_bytes < 0.5
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The disk {{ $labels.disk }} of {{ $labels.instance }} will be full within a day"
          description: "As the last six hours went on."
      - alert: EskerStoreFillsUp
        expr: min by (job) (esker_cluster_full_within_seconds > 0) / 86400 <= 30
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} will be full within {{ $value }} days"
          description: "That is at its mean growth of the last week. Add disks or delete data; `esker admin status` has the figures."
      - alert: EskerRebuildRoomShort
        expr: max by (job) (esker_cluster_rebuild_room_short) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} is running out of room for rebuilds"
          description: "Data that loses a disk or a machine would stay without its full redundancy, now or with 10 % more data. Add disks or delete data."
      - alert: EskerIndexDiskNearlyFull
        expr: esker_metadata_disk_used_ratio > 0.85
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "An index disk of {{ $labels.instance }} is {{ $value | humanizePercentage }} full"
          description: "All uploads need room in the index. Enlarge or replace the disk, or delete small objects and old versions."
      - alert: EskerJournalsPileUp
        expr: esker_kv_waiting_journals > 8
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} journals of the index of {{ $labels.instance }} are not deleted"
          description: "There are three or four while the node is busy. More take 64 MB of its system disk each, and make its next start slower. Its disk may be too slow for the load; if it is not, restart the node, and report this."
      - alert: EskerDiskSlow
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(esker_wal_fsync_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} takes {{ $value | humanizeDuration }} to sync"
          description: "Every write waits for the syncs of a majority. If one node is slower than the others, look at its disk."

  - name: esker-metadata
    rules:
      - alert: EskerCommitsSlow
        expr: histogram_quantile(0.99, sum by (job, le) (rate(esker_metadata_proposal_duration_seconds_bucket[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Commits of {{ $labels.job }} take {{ $value | humanizeDuration }}"
          description: "One of a hundred takes longer than a second: slow disks, a slow network, or more load than the nodes can take."
      - alert: EskerApplyBusy
        expr: max by (job, group) (esker_metadata_apply_busy_ratio and (esker_metadata_leads == 1)) > 0.7
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Raft group {{ $labels.group }} of {{ $labels.job }} is {{ $value | humanizePercentage }} busy"
          description: "One thread applies its changes, so it can't take many more a second. Unless its leader's disk is slow, spread the load over buckets in several groups: see `esker admin groups`."
      - alert: EskerElections
        expr: max by (job) (changes(esker_metadata_term[15m])) > 4
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} elects leaders again and again"
          description: "More than four elections in 15 minutes. Each interrupts writes for about two seconds. Look for nodes that are overloaded, or a network that loses packets."
      - alert: EskerFollowerLags
        expr: max by (job) (esker_metadata_lag_entries) > 10000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A metadata node of {{ $labels.job }} lacks {{ $value }} entries"
          description: "It does not keep up with the leader, or is down. One that lacks more than the log keeps is sent a snapshot."
      - alert: EskerReplicaIncomplete
        expr: max by (job) (esker_metadata_incomplete_members) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A metadata node of {{ $labels.job }} has lost log entries"
          description: "It had acknowledged them, and has no vote until it has them again. Check its disk: one that loses synced data loses objects, too. `esker admin status` names the node."
      - alert: EskerClockWrong
        expr: increase(esker_metadata_clock_hand_overs_total[15m]) > 0 or max by (job, instance) (esker_metadata_unconfirmed_time_seconds) > 0
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is wrong"
          description: "It is more than 5 s off the clocks of the majority, or the store's time has jumped. Look at its time synchronisation. If the clock is right, confirm it with --confirm-time. Confirming a wrong clock deletes data for good."
      - alert: EskerFileDescriptors
        expr: process_open_fds{job=~"esker.*"} / process_max_fds{job=~"esker.*"} > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its file descriptors"
          description: "Raise the limit (LimitNOFILE, ulimits), or look for clients that keep connections open."
      - alert: EskerCertificateExpires
        expr: (esker_tls_certificate_expiry_timestamp_seconds > 0) - time() < 7 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.port }} certificate of {{ $labels.instance }} expires within a week, or has expired"
          description: "Clients or other nodes refuse it from then on. Replace its files; no restart is needed."

  - name: esker-feeds
    rules:
      - alert: EskerReaderLagging
        expr: max by (job) (esker_feed_readers{state="lagging"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Readers of change feeds of {{ $labels.job }} are falling behind: {{ $value }}"
          description: "They are past half of their longest lag, and miss changes if they expire, or their lag is unknown. The leader's log names them. Start their programs, or raise --max-lag with `esker reader add`. For a reader named target:…, see `esker target list`."
      - alert: EskerReaderExpired
        expr: max by (job) (esker_feed_readers{state="expired"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Readers of change feeds of {{ $labels.job }} have expired: {{ $value }}"
          description: "They have missed changes. The leader's log names them. Run `esker reader skip` and have their programs list the bucket again, or `esker reader remove`. For a reader named target:…, resume its delivery with `esker job resume`."
      - alert: EskerDeliveryFailing
        expr: max by (job) (esker_delivery_jobs{state="failing"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Deliveries of events of {{ $labels.job }} are failing: {{ $value }}"
          description: "Their events wait, and are retried. `esker target list` shows the errors. Repair the target, or drop an event that it refuses with `esker target skip`."
      - alert: EskerDeliveryPaused
        expr: max by (job) (esker_delivery_jobs{state="paused"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Deliveries of events of {{ $labels.job }} are paused: {{ $value }}"
          description: "Their events wait, and are lost after 7 days. Find them with `esker job list`, and continue them with `esker job resume`."
      - alert: EskerReplicationIncomplete
        expr: sum by (job) (increase(esker_replication_failed_objects_total[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: "Objects of {{ $labels.job }} could not be replicated"
          description: "They are not retried. `esker job show` and the log name them. Remove the cause, and put the bucket's replication configuration again."
      - alert: EskerDeliveryGap
        expr: sum by (job) (increase(esker_delivery_gaps_total[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: "A target of {{ $labels.job }} has missed events"
          description: "A backlog expired, or was skipped or cancelled. A target that still has rules is sent esker:Gap. Have the target's program list the bucket again."

  - name: esker-snapshots
    rules:
      - alert: EskerSnapshotsMissed
        expr: sum by (job, state) (esker_snapshot_schedules{state=~"failing|paused"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Schedules of snapshots of {{ $labels.job }} are {{ $labels.state }}: {{ $value }}"
          description: "They take no snapshots. `esker snapshot list BUCKET` shows paused ones, which resume when they are set again. The leader's log names failing ones: the bucket has 1,000 snapshots, or the name is taken."

  - name: esker-mirrors
    rules:
      - alert: EskerMirrorStopped
        expr: sum by (job, state) (esker_mirror_buckets{state=~"failing|paused"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Mirrors of {{ $labels.job }} are {{ $labels.state }}: {{ $value }}"
          description: "They take no changes of their sources. `esker mirror status` shows the errors. Continue a paused one with `esker job resume mirror:BUCKET`. After 7 days its source gives up on it."
      - alert: EskerTwoPrimaries
        expr: sum by (job) (esker_mirror_buckets{state="split"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Buckets of {{ $labels.job }} may have a second primary: {{ $value }}"
          description: "A mirror was promoted by force, and its old source may take writes too. `esker mirror status` names the bucket. Send all clients to one side, then run `esker mirror dismiss BUCKET`."
      - alert: EskerMirrorLagging
        expr: max by (job) (esker_mirror_lag_seconds) > 30
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "A mirror of {{ $labels.job }} is {{ $value }} seconds behind its source"
          description: "Losing the source now would lose that much. `esker mirror status` names the mirror. Check its link, its --rate and both clocks."
