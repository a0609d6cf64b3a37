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
// broker is on the controller's node, a third broker must have failed to reach the failed one too.
//
// # Types
//
//	Contacts   on every broker: when it last heard from each other broker
//	Checker    on every broker: sends requests to the brokers that the controller suspects
//	detector   pure decisions on the evidence and the time
//	silences   how patient the detector is with one broker, which depends on its recent silences
//	Monitor    on every controller: the detector with its timer and its probes
package liveness
