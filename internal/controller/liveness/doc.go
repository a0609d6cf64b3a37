// Package liveness finds failed brokers before their sessions expire. It only advises the active controller.
//
// # Evidence
//
// A broker has Stopped if the connection of its heartbeats has closed, and its listener, which this controller has
// reached before, refuses connections. This needs nothing from the broker, so it works for Kafka's brokers too.
//
// A broker is Silent if neither the controller nor any other broker has heard from it for SilenceLimit. This applies to
// brokers that announce frequent heartbeats when they register. Their heartbeats list their recent Contacts with other
// brokers, which come from replica fetches.
//
// Both verdicts also need the confirmation of a broker that replicates with the failed one, if there is any. If that
// broker is on the controller's node, a third broker must have failed to reach the failed one too. The third broker
// tries to connect after its next heartbeat, which adds up to 0.5 seconds. docs/decisions/0035 gives the reasons for
// these rules.
//
// # Silence limit
//
// By default, a broker may be silent for 2.5 seconds before it is fenced. The controller does not count the time in
// which it was stalled itself, or in which it could not hear the other brokers. It adapts the limit for each broker:
//
//	in the last ten minutes, a broker has                      then
//	-------------------------------------                      ----
//	been silent for more than two thirds of its limit          Its limit grows to 1.5 times that silence.
//	been fenced twice or more, and returned without a restart  It stays fenced for 2 seconds after it returns, and
//	                                                             twice as long each further time, up to 30 seconds.
//	                                                             If a partition needs it to have a leader or to
//	                                                             reach min.insync.replicas, it is unfenced at once.
//	been fenced repeatedly in that way, after a silence of     Its limit also doubles.
//	  less than twice its limit
//
// No limit exceeds broker.session.timeout.ms. A restart of the broker or a new active controller resets them.
//
// # Types
//
//	Contacts   on every broker: when it last heard from each other broker
//	Checker    on every broker: sends requests to the brokers that the controller suspects
//	detector   pure decisions on the evidence and the time
//	silences   how patient the detector is with one broker, which depends on its recent silences
//	Monitor    on every controller: the detector with its timer and its probes
//
// # Concurrency
//
// The Checker has one goroutine per suspected broker, for at most 1.25 seconds. The Monitor has one that checks the
// brokers, and one per address that is being verified or broker that is being probed. Contacts.mu and Checker.mu are
// leaf locks, and are not held during a request or a wait. Monitor.mu is held only while the monitor asks the quorum
// for its leader.
package liveness
