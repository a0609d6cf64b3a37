//go:build linux

package main

import (
	"fmt"
	"net"
	"os"
	"path/filepath"

	"github.com/gregor-kafka/gregor/bench/internal/slowlink"
	"github.com/gregor-kafka/gregor/internal/security/certs"
)

// The ports of node N are at these distances from address(N).
const (
	tlsPorts        = 3  // for the libraries
	nodePorts       = 6  // for the other brokers
	controllerPorts = 10 // for the quorum
	proxyPorts      = 13 // of the link in front of nodePorts
)

// A wiring says which listeners a cluster has in addition to its plaintext one.
type wiring struct {
	tls  bool // for the libraries, and with link also between the brokers
	link bool // the brokers reach each other through cluster.link
}

// wire prepares the listeners of a cluster that has not been started.
func (c *cluster) wire(w wiring) {
	protocol, keys := "PLAINTEXT", ""
	if w.tls {
		protocol, keys = "SSL", c.issueCertificate()
	}
	for node := int32(1); node <= c.size; node++ {
		bound := fmt.Sprintf("PLAINTEXT://%s,CONTROLLER://%s", address(node), address(controllerPorts+node))
		if w.tls {
			bound += ",SSL://" + address(tlsPorts+node)
		}
		advertised, between := bound, "PLAINTEXT"
		if w.link {
			bound, advertised, between = bound+",NODES://"+address(nodePorts+node), bound+",NODES://"+address(proxyPorts+node), "NODES"
			c.serveProxy(node)
		}
		c.own[node] = fmt.Sprintf("listeners=%s\nadvertised.listeners=%s\ninter.broker.listener.name=%s\n", bound, advertised, between) +
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL,NODES:" + protocol + "\n" + keys
	}
}

// issueCertificate writes the files for TLS, and returns the properties that name them.
func (c *cluster) issueCertificate() string {
	ca, err := certs.NewCA("bench")
	c.must(err)
	cert, key, err := ca.Issue(certs.Leaf{Name: "node", Hosts: []string{"127.0.0.1"}})
	c.must(err)
	store := filepath.Join(c.dir, "node.pem")
	c.caFile = filepath.Join(c.dir, "ca.pem")
	c.must(os.WriteFile(store, append(key, cert...), 0o600))
	c.must(os.WriteFile(c.caFile, ca.CertPEM(), 0o644))
	return fmt.Sprintf("ssl.keystore.type=PEM\nssl.keystore.location=%s\nssl.truststore.type=PEM\nssl.truststore.location=%s\n", store, c.caFile)
}

func (c *cluster) serveProxy(node int32) {
	if c.link == nil {
		c.link = new(slowlink.Link)
	}
	listener, err := net.Listen("tcp", address(proxyPorts+node))
	c.must(err)
	c.cleanups = append(c.cleanups, listener.Close)
	go c.link.Serve(listener, address(nodePorts+node))
}
