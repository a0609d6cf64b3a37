// Package lifecycle decides whether this node is still part of its cluster.
//
//	Timings           all intervals and limits of failover, computed once from the configuration
//	Manager           sends a broker's heartbeats, and records their results
//	lease             until when the broker cannot have been replaced, so that it may acknowledge writes with acks=1
//	Standing          what the node may assume about itself; a pure function of Facts, Timings and the time
//	IsolationWatcher  disconnects the clients of a broker that hears from no other node
//
// Code that deletes data because of what the metadata does not contain, such as a lagging replica or a topic, must
// require Standing.Current.
//
// The times below are those of the default settings; TimingsOf derives them. A "session" is broker.session.timeout.ms,
// and "early fencing" is fencing before the session has expired.
//
// # Lease
//
// A broker's lease (docs/decisions/0035) lasts 2.5 seconds from a heartbeat, and 2 seconds from a follower's fetch. It
// follows the broker's limit of silence, so it lasts a session if early fencing is off. The broker counts its running
// time in steps of 500 ms.
//
//	event                     effect on the lease
//	-----                     -------------------
//	an accepted heartbeat     Extends it from the time when the heartbeat was sent, because the response may have
//	                            waited during a pause. On the active controller's node it counts no later than the
//	                            last contact with a majority of the voters.
//	a follower's fetch        Extends it until the session would expire, because the follower's report prevents
//	                            early fencing.
//	expiry                    Fetches no longer count. A heartbeat counts only after the broker has caught up with
//	                            the metadata, because that heartbeat may have unfenced it.
//	a session of running      Restores it until the next pause. Kafka would have replaced the leader by then too,
//	  time without a renewal    and its last node keeps accepting writes.
//
// # Isolation
//
// A broker is isolated if it leads a partition with an in-sync follower, and has heard from neither the controller nor
// any follower for 3 seconds. A longer broker.session.timeout.ms replaces that time if it is set. The broker closes its
// clients' connections at once, and again at intervals that double from one second to five minutes.
//
// # Concurrency
//
// A Manager has one goroutine for the heartbeats, one that extends the lease without the controller, and one that
// regains it. In a multi-node cluster, the IsolationWatcher has another one. Manager.mu and lease.mu are leaf locks,
// and are not held during a request or a wait.
package lifecycle
