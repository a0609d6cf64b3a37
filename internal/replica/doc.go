// Package replica manages the partition replicas that the metadata assigns to this broker. It tracks each partition's
// leader, leader epoch and ISR, routes appends and reads to the logs, and replicates the partitions that other brokers
// lead. (Kafka classes ReplicaManager and Partition.)
//
// # Types
//
//	PartitionState   pure decisions based on the metadata, follower fetches and controller responses
//	Partition        a PartitionState with its log, its locks and the requests that wait on it
//	Manager          all Partitions of this broker, kept in step with the metadata
//
// The scripts in testdata/state show the decisions of PartitionState for clusters of any size.
//
// # Append
//
//	Partition.Append -> check leadership and min.insync.replicas -> commitlog.Log.AppendAsLeader
//	                 -> advance the high watermark -> wake delayed fetches and produces
//
// # Fetch
//
//	Manager.Fetch -> watch and read each partition, from one snapshot of its log
//	              -> for a follower: record its log end offset, update the ISR and the high watermark
//	              -> below MinBytes: wait, read again, and repeat
//
// Manager.FetchSession does the same for only those partitions of a session that have changed (idle.go).
//
// # Replication
//
//	fetcher (up to num.replica.fetchers per leader) -> Leader.Fetch, in an incremental fetch session
//	        -> fetchState chooses the next step -> append the batches unchanged, truncate, or reset the offset
//	        -> adopt the leader's high watermark and log start offset
//
// The scripts in testdata/fetcher show the decisions of a fetcher. Before a follower outside the ISR starts to fetch,
// planRejoin decides whether its log is kept, repaired, truncated or copied again, for example after a power loss.
//
// The leader of a mirrored partition uses a fetcher too, for the partition's leader in another cluster (mirror.go).
//
// # Slow partitions in a fetcher
//
// A partition that waits for a disk does not delay the others of its fetcher. A fetcher's loop appends to the logs
// itself, without copying the records. Workers run the steps that wait for the disk: a first append that writes metadata,
// truncations, changes of the log start offset, and the appends of a partition whose last one took more than 4 ms, plus
// 16 ms for each MB. If any other step waits, such as a roll, a watchdog moves the loop to a new goroutine after 20 to
// 25 ms (internal/replica/steps.go).
//
//   - A partition has one step at a time, and is left out of the fetch session until that step and its sync have ended.
//     The fetches of the other partitions wait only briefly at the leader meanwhile, so that it can rejoin soon.
//   - Partition.asFollower rejects a step that was queued before the partition got another fetcher or leader epoch.
//   - Each pool of workers copies about 1.25 responses at most. Records that do not fit are fetched again later.
//   - Steps that call the leader share a second connection, which is open only while steps are running.
//   - In durable mode (docs/operations.md#durable-mode), the partitions of a response start their syncs together. The
//     loop waits at most 20 ms for the journal and 4 ms for a log's own sync before it fetches the other partitions
//     again. It does not wait for a partition whose last sync took longer.
//
// A leader returns no records below the high watermark to a follower until a background read has brought them into the
// page cache (internal/replica/prefetch.go). The in-sync partitions of the same request are served meanwhile.
// Partitions that are catching up still wait for each other, because one response is prefetched at a time.
//
// # Setting records aside
//
// A follower truncates without setting aside only above its high watermark, and only if a cleanly elected leader has
// lacked the records. The metadata keeps the epochs of the clean elections before each of the last four unclean ones
// for that. Without eligible leader replicas, Kafka's controllers treat the election of the last in-sync replica as
// clean even if it has lost its disk. A replica that is in sync when it is reassigned is deleted without a comparison.
//
// Whole segments are renamed. A part of a segment, and the transactions that lose their markers, are copied. The ID in
// the directory's name encodes the reason, so the reason is known even on a full disk.
//
// A broker compares the directory with the partition batch by batch once all replicas are in sync, or at once if space
// is short. The partition may lack a batch of a former replica that has expired, was compacted or was never committed.
// That needs a batch, at or after the missing one, that is equal or has been followed only by clean elections
// (compare.go).
//
// After a quorum recovery, the replicas of a topic that is not tiered compare their log start offsets. If retention
// does not explain a difference, a follower with the lower start sets its log aside, and one with the higher start
// copies its log again.
//
// A broker cannot notice diverged records if its own metadata log was replaced too, and the cluster has reused the
// replica's last leader epoch.
//
// # Requests that wait for a failover
//
//	request                        waits for                                             at most
//	-------                        ---------                                             -------
//	Metadata and FindCoordinator   the fencing of a leader that the response would       1 second from then
//	                                 name, if this broker's replica fetch from it has
//	                                 just failed or is 1.25 seconds overdue
//	Produce, Fetch, ListOffsets    the same, and this broker's own election while it is  1 second
//	  and coordinator requests at    being applied
//	  a follower
//	ListOffsets at a new leader    the high watermark, instead of OFFSET_NOT_AVAILABLE   250 ms from the election
//	a transactional Produce        the transaction's new coordinator                     1 second
//	any request for a coordinator  the load of its partition, instead of                 3 seconds
//	                                 COORDINATOR_LOAD_IN_PROGRESS
//
// gregor.fast.failover.enable=false turns off all but the last of these waits.
//
// # Rules
//
//   - Leadership does not change during an append. An append holds Partition.mu for reading, and a state change holds
//     it for writing. Consumers do not take it.
//   - The high watermark is the lowest log end offset among the in-sync replicas, or the leader's own if there are no
//     followers. It does not advance while the ISR is smaller than min.insync.replicas, capped at the replication
//     factor without the replicas that are being added (KIP-966).
//   - An addition to the ISR counts for the high watermark as soon as it is requested. A removal counts only once it
//     is committed (KIP-497).
//   - Epochs never decrease. Metadata that is older than the current state is ignored.
//   - A leader epoch enters the log's epoch cache with the first batch written in it. The cache is on disk before that
//     batch is acknowledged, or soon afterwards if the partition has followers. Until the first batch, queries about
//     the epoch are served from memory, so becoming the leader writes no file.
//   - Each follower step runs while the partition is a follower in the leader epoch of the fetch, so a fetcher never
//     truncates or appends to a log that has become the leader's.
//   - Looking up a topic by name or ID takes no lock and allocates nothing. Follower state uses memory only for
//     partitions that have followers.
//
// # Locks
//
// Locks are taken in these orders:
//
//   - Partition.follows, then the locks of package logdir. A follower's step, such as a truncation, therefore ends
//     before the partition gets another leader or log. So does a leader's restart after the tier.
//   - scanQueue.mu, fetchers.mu, then fetcher.mu or mirrorCopy.mu. The last three assign partitions to fetchers.
//   - Partition.mu, Partition.followers, then a log's locks or Partition.progress. Leadership cannot change during an
//     append, but follower positions can.
//   - Sessions.mu, sessionUse.mu. A fetch takes the first only to add, resize or remove its session.
//
// failover.mu, stepRunner.mu, stepPool.mu and watchdog.mu are leaf locks. The first is not held during a request or a
// wait.
//
// # Goroutines
//
//	owner              goroutines                                                   lifetime
//	-----              ----------                                                   --------
//	replica.Manager    up to 8 that create the logs of new partitions               until Apply returns
//	replica.Manager    up to num.replica.fetchers fetchers per leader               until the fetcher has no
//	                                                                                  partition left
//	a fetcher          for each log directory, up to 64 workers for partitions      while they have steps to run
//	                     with an append in the last 10 s, and 16 for the others
//	a fetcher          on Linux, one that waits for the descriptor of its           until the fetcher ends
//	                     watchdog's timer
//	a fetcher          up to 2 former goroutines of its loop                        until their overdue step ends
//	replica.Manager    on a leader: up to 8 for each fetcher of a follower, which   until they have read one
//	                     read old records into the page cache                         response
//	replica.Manager    up to 8 that run the scans that fetches need                 while scans are queued; shutdown
//	                     (docs/decisions/0008)                                        stops them
//	replica.Manager    the sender of ISR changes                                    while changes are pending
//	replica.Manager    the check for lagging followers, the search for offline      until shutdown
//	                     replicas, the repairer, the sweeper of redundant copies,
//	                     and the writers of leader epochs and of stopped replicas
//	commitlog.Log      one per log whose commit does not use the journal            until the sync returns, which
//	                                                                                  commitlog.Log.Close waits for
//
// # Performance
//
//   - A move of the high watermark wakes only the requests that it completes, and completed responses of a connection
//     share one write.
//   - The watchdog of a fetcher uses a timer of the kernel (internal/support/alarm), which wakes no other thread.
//   - A fetcher visits only the partitions that have had a step, and those that wait when the first of them is due. It
//     visits all only for a new session, and when a follower's quota becomes exceeded or available.
//   - A fetch session reads only the partitions that have changed. A full fetch is compared with the connection's
//     previous one, and its unchanged partitions are answered from their last watermarks.
//   - A change of a log ends the wait of only those fetches that can read more with their isolation level.
//
// On Linux, a fetcher without TLS waits for responses in a blocking read instead of Go's network poller while they
// arrive within 2 ms (internal/net/peer/direct_linux.go). That wakes one thread per response instead of up to three,
// but it occupies one of the GOMAXPROCS processors. The fetcher checks every 5 ms that another processor is idle, and
// otherwise returns to the poller for 50 ms. It also stays in the poller while it syncs or has steps in the background.
package replica
