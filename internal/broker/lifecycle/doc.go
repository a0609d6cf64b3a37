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
package lifecycle
