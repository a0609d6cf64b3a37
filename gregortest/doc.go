// Package gregortest runs real Kafka-compatible brokers inside a Go test, without Docker or a JVM.
//
// # One broker
//
// [NewBroker] starts a broker on a free loopback port, with its data in the test's temporary directory. Any Kafka
// client can connect to it, and it is shut down when the test ends:
//
//	func TestOrders(t *testing.T) {
//		b := gregortest.NewBroker(t)
//		client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()))
//		...
//	}
//
// # Clusters and failures
//
// [NewCluster] starts brokers whose disks and network are in memory. A test can stop or kill a node, simulate a power
// loss, and cut or delay links. The client must support a custom dialer:
//
//	c := gregortest.NewCluster(t, 3)
//	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.Dialer(c.Dial))
//	...
//	c.Node(1).Kill()
//
// # Virtual time
//
// A [Cluster] that is created inside [testing/synctest.Test] runs on virtual time, so session timeouts, elections and
// retention take no real time. Create the clients inside the same bubble.
//
// Run tests that use franz-go with go test -tags synctests. Without that tag, a group consumer can wait for a mutex
// when its broker fails. Virtual time then stops, and the test hangs.
package gregortest
