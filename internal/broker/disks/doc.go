// Package disks finds the log directories that are full, slow or stalled, and tells the controller which directory
// holds each replica and which replicas cannot write.
//
// # Log directories
//
//	cause                            detected                                           ends when
//	-----                            --------                                           ---------
//	free space is below the reserve  within 0.25 s, or 1.25 s if another program wrote  there is free space again
//	ENOSPC or EDQUOT                 within 0.25 s                                      a probe succeeds
//	clients wait for an operation    after gregor.disk.stall.timeout.ms, or up to       a probe succeeds in time
//	                                   twice that on a busy disk
//	a background operation hangs     after 20 times that timeout                        a probe succeeds in time
//	most syncs take 100 ms or more   after 15 s                                         they are faster for 8 s
//
// A probe writes, syncs and removes gregor-disk-probe, once a second. A follower without space for the next records is
// removed from the ISR at once, even below min.insync.replicas.
//
// A broker applies metadata changes in order. Once a change has waited a second for one stalled directory, the leaders
// in its other directories resign unless min.insync.replicas needs them, and replicas with a new leader epoch count as
// stalled.
//
// # Slow syncs
//
// A broker whose syncs are slow requests the sync times of the other replicas' brokers every 2 seconds. A directory
// outpaces the slow one if its highest recent time is at most a tenth of the slow one's median. A replica is withdrawn
// if its writes wait for syncs, and min.insync.replicas in-sync replicas outpace it. It continues to fetch, so it stays
// nearly current, and its disk is still measured under load. It is restored at once if the partition needs it, and
// otherwise 30 seconds after it was last outpaced. That backoff doubles with each relapse, up to 8 minutes.
//
// # The metadata disk
//
//	event                                                   what the node does
//	-----                                                   ------------------
//	An operation exceeds                                    It reports the stall. It resigns as the active
//	  controller.quorum.fetch.timeout.ms, plus as much for    controller, unless it is the only voter.
//	  each 16 MiB, or 10 s without a controller listener.
//	It lasts half of broker.session.timeout.ms.             It gives up its partitions. For 15 s, it keeps those
//	                                                          that need it for min.insync.replicas.
//	Applying one batch takes five fetch timeouts.           It resigns as the active controller.
//
// # Goroutines
//
// The package runs the disk monitor, at most one probe per disk, the withdrawal of replicas, and the comparison of slow
// disks, which has one goroutine per request to another broker.
// DirectoryReports sends the directories of replicas, and those that have failed or are cordoned.
package disks
