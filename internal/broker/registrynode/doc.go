// Package registrynode connects a schema registry to its broker: its listener, its topic and the other brokers.
//
// With gregor.registry.listener, a Node has one accept loop, and one goroutine per connection.
package registrynode
