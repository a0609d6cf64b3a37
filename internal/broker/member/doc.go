// Package member makes a node part of a multi-node cluster. It has the connections to the controllers and, on a
// controller, the controller listeners, the registration with the quorum and the search for voters that run Kafka. The
// last two run in the background until shutdown.
package member
