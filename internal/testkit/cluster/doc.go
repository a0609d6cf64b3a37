// Package cluster is the harness for tests that run whole brokers in memory. It starts, stops and kills nodes, injects
// disk faults, sends requests, waits for conditions and captures logs.
//
//	cluster.Run(t, launch, func(c *cluster.Cluster) {
//		c.Configure([]string{"listeners=PLAINTEXT://n{id}:9092", ...}, 1, 2, 3)
//		c.Start(1, 2, 3)
//		c.Node(1).Kill()
//		c.Await(time.Minute, func() error { ... })
//	})
//
// Node 2 has node.id=2, the host name n2 and the log directory /data on its own disk. Clients connect from the host
// "clients". When a test fails, the harness prints the logs of all nodes.
//
// The package does not import package broker, so that broker's own tests can use it. Each test package passes in a
// Launcher instead. Most tests that use the harness are in internal/testkit/clustertest.
package cluster
