package broker

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security"
	"github.com/gregor-kafka/gregor/internal/security/certs"
)

const withAuthorizer = "authorizer.class.name=" + config.StandardAuthorizer

func TestPrincipalOfCertificate(t *testing.T) {
	inFort(t, func(f *fort) {
		f.start("SSL", "ssl.client.auth=requested", withAuthorizer, "super.users=User:ann", "ssl.principal.mapping.rules=RULE:CN=(...)/$1/L")
		for name, want := range map[string]string{"Ann": "0", "Bob": "31", "": "31", "no rule": "closed"} {
			f.hears(f.dial(f.tlsOf(name)), want, &kmsg.DescribeLogDirsRequest{Version: 3})
		}
		f.hears(f.dial(nil), "closed", versions)
	})
}

func TestRecordsThroughTLS(t *testing.T) {
	inFort(t, func(f *fort) {
		f.start("SASL_SSL", "connections.max.reauth.ms=5000")
		client := f.client(f.tlsOf(""), as("bob"), kgo.ConsumeTopics("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))
		createTopic(f.T, kadm.NewClient(client), "t")
		for size := 1; size < 900_000; size *= 3 {
			value := make([]byte, size)
			rand.Read(value)
			f.must(client.ProduceSync(f.Context(), kgo.SliceRecord(value)).FirstErr())
			f.want("true", bytes.Equal(client.PollFetches(f.Context()).Records()[0].Value, value))
			time.Sleep(time.Second)
		}
	})
}

// Certificate and CA are replaced 100 times, by request and in place, under 50 connections.
func TestReload(t *testing.T) {
	inFort(t, func(f *fort) {
		f.start("SSL", "ssl.client.auth=required")
		last := f.tlsOf("c")
		var open []*wireClient
		for range 50 {
			open = append(open, f.dial(last))
			f.hears(open[len(open)-1], "0", versions)
		}
		f.want("true", open[49].c.(*tls.Conn).ConnectionState().DidResume)
		again := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
			ResourceType: 4, ResourceName: "1", Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "listener.name.l.ssl.keystore.location", Value: new("node")}},
		}}}
		for round := range 100 {
			f.roots = x509.NewCertPool() // new clients know the new one only
			f.newCA()
			for _, c := range open[1:] {
				c.write(c.frame(0, listGroups))
			}
			if round%2 == 0 {
				f.must(kerr.ErrorForCode(call[*kmsg.AlterConfigsResponse](open[0], 1, again).Resources[0].ErrorCode))
			} else {
				time.Sleep(storesInterval + time.Millisecond)
			}
			for _, c := range open[1:] {
				_, err := c.read(c.correlation, listGroups)
				f.must(err)
			}
			last.RootCAs.AppendCertsFromPEM(f.ca.CertPEM())
			f.hears(f.dial(last), "closed", versions) // with a ticket
			last = f.tlsOf("c")
			f.hears(f.dial(last), "0", versions)
		}
		f.files.Store("node", []byte("broken"))
		f.want("42", call[*kmsg.AlterConfigsResponse](open[0], 1, again).Resources[0].ErrorCode)
		f.hears(f.dial(f.tlsOf("c")), "0 0", versions, 3*storesInterval, versions)
		f.hears(f.dial(f.tlsOf("c")), "0", versions)
		f.want("1", strings.Count(f.logged(), "the certificates stay as they were"))
	})
}

// The stores of server.properties are many changes behind, and at last have expired.
func TestNewAuthorityOutlivesRestarts(t *testing.T) {
	inFort(t, func(f *fort) {
		set := []string{
			"controller.quorum.voters=1@n1:9093", "controller.listener.names=C", "inter.broker.listener.name=L", "listeners=L://n1:9092,C://n1:9093",
			"ssl.client.auth=required", "ssl.keystore.location=first", "ssl.truststore.location=first-ca",
		}
		first, removed := f.ca.CertPEM(), f.tlsOf("c")
		f.files.Store("first-ca", first)
		f.files.Store("first", f.issue(certs.Leaf{Name: "node", Hosts: []string{"n1"}, NotAfter: time.Now().Add(time.Minute)}))
		b, admin := f.start("SSL,C:PLAINTEXT", set...), f.client(f.tlsOf("c"))
		f.roots = x509.NewCertPool()
		f.newCA()
		removed.RootCAs.AppendCertsFromPEM(f.ca.CertPEM())
		f.files.Store("both", append(first, f.ca.CertPEM()...))
		f.must(f.alter(admin, 1, "ssl.truststore.location", "both"))
		f.must(f.alter(admin, 1, "ssl.keystore.location", "node"))
		f.must(f.alter(admin, 1, "ssl.truststore.location", "ca"))
		admin.Close()
		for _, pause := range []time.Duration{0, time.Hour} {
			stop(f, b)
			time.Sleep(pause)
			b = f.start("SSL,C:PLAINTEXT", set...)
			f.hears(f.dial(f.tlsOf("c")), "0", versions)
			f.hears(f.dial(removed), "closed", versions)
		}
		f.files.Store("node", f.issue(certs.Leaf{Name: "another"}))
		time.Sleep(2 * storesInterval)
		f.want("DistinguishedName does not match", f.logged()) // the rules hold again
		stop(f, b)
		f.files.Delete("node")
		_, err := f.try(1, "SSL,C:PLAINTEXT", set...)
		f.want("listener L: listener.name.l.ssl.keystore.location=node: file does not exist", err)
	})
}

// A node that is no broker catches up behind its start.
func TestControllerKeepsItsName(t *testing.T) {
	inFort(t, func(f *fort) {
		f.start("SSL", "process.roles=controller", "controller.listener.names=L", "controller.quorum.voters=1@n1:9092")
		time.Sleep(5 * time.Second)
		f.files.Store("node", f.issue(certs.Leaf{Name: "another"}))
		time.Sleep(storesInterval)
		f.want("DistinguishedName does not match", f.logged())
	})
}

func TestUsersOfPlainChangeAndStaySo(t *testing.T) {
	inFort(t, func(f *fort) {
		b, admin := f.start("SASL_PLAINTEXT"), f.client(nil, as("admin"))
		f.want("INVALID_REQUEST", f.alter(admin, 1, "plain.sasl.jaas.config", "com.sun.security.auth.module.JndiLoginModule required;"))
		f.must(f.alter(admin, 1, "plain.sasl.jaas.config", strings.ReplaceAll(plainEntry, "bob", "eve")))
		for range 2 {
			f.want("58", f.dial(nil).talk(byPlain, asBob))
			f.hears(f.dial(nil), "0 0", byPlain, password("eve", "pw-of-eve"))
			stop(f, b)
			b = f.start("SASL_PLAINTEXT")
		}
	})
}

func TestWarnings(t *testing.T) {
	for want, set := range map[string][]string{
		"may read, write and delete everything": {"PLAINTEXT"},
		"what User:ANONYMOUS may":               {"PLAINTEXT", withAuthorizer},
		"in the clear":                          {"SASL_PLAINTEXT", withAuthorizer},
		"everybody who logs in":                 {"SASL_SSL"},
		"once it has expired":                   {"SASL_SSL", withAuthorizer, "ssl.keystore.location=old"},
		"":                                      {"SASL_SSL", withAuthorizer},
	} {
		inFort(t, func(f *fort) {
			f.files.Store("old", f.issue(certs.Leaf{Name: "node", NotAfter: time.Now().Add(time.Hour)}))
			f.start(set[0], append(set[1:], "super.users=User:admin")...)
			if log := f.logged(); !strings.Contains(log, want) || strings.Count(log, "remedy") != min(len(want), 1) {
				t.Errorf("%v: got %s, want one warning of %q", set, log, want)
			}
		})
	}
}

// startCluster starts three voters and a further broker, with one protocol on all listeners.
func (f *fort) startCluster(protocol string) (nodes [4]*Broker) {
	var errs [4]error
	var starting sync.WaitGroup
	for i := range nodes {
		set := []string{
			"controller.quorum.voters=1@n1:9093,2@n2:9093,3@n3:9093", "controller.listener.names=C", "inter.broker.listener.name=L", "ssl.client.auth=required",
			"sasl.mechanism.inter.broker.protocol=PLAIN", "sasl.mechanism.controller.protocol=PLAIN", "listener.name.c.plain.sasl.jaas.config=" + plainEntry,
			withAuthorizer, "super.users=User:admin;User:CN=node", "connections.max.reauth.ms=3000", "controlled.shutdown.enable=false",
		}
		if i < 3 {
			set = append(set, fmt.Sprintf("listeners=L://n%d:9092,C://n%[1]d:9093", i+1))
		}
		starting.Go(func() { nodes[i], errs[i] = f.try(i+1, protocol+",C:"+protocol, set...) })
	}
	starting.Wait()
	f.must(errors.Join(errs[:]...))
	time.Sleep(5 * time.Second)
	return nodes
}

func TestSecuredCluster(t *testing.T) {
	for _, protocol := range []string{"SASL_SSL", "SSL"} {
		inFort(t, func(f *fort) {
			nodes, asAdmin, asUser := f.startCluster(protocol), as("admin"), as("bob")
			if protocol == "SSL" {
				asAdmin, asUser = kgo.SASL(), kgo.SASL()
			}
			admin := f.client(f.tlsOf("node"), asAdmin, kgo.TransactionalID("x"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
			_, err := kadm.NewClient(admin).CreateTopic(f.Context(), 4, 4, map[string]*string{"min.insync.replicas": new("4")}, "t")
			f.must(err)
			for range 12 {
				time.Sleep(time.Second)
				f.must(admin.BeginTransaction())
				f.must(admin.ProduceSync(testContext(f), kgo.StringRecord("v")).FirstErr())
				f.must(admin.EndTransaction(f.Context(), kgo.TryCommit))
			}
			for _, b := range nodes {
				name := fmt.Sprint("by-", b.NodeID())
				_, err := admin.Broker(int(b.NodeID())).Request(f.Context(), &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}})
				time.Sleep(time.Second)
				f.want("<nil> true", err, b.quorum.Image().Topic(name) != nil)
				f.want("does not exist", f.alter(admin, b.NodeID(), "ssl.keystore.location", "none"))
				f.want("CLUSTER_AUTHORIZATION_FAILED", f.alter(f.client(f.tlsOf("bob"), asUser), b.NodeID(), "ssl.keystore.location", "none"))
				f.must(f.alter(admin, b.NodeID(), "ssl.keystore.location", "node"))
			}
			img := nodes[3].quorum.Image()
			f.want(fmt.Sprint("3 ", protocol, " ", protocol), len(img.Controllers()),
				security.Protocol(img.Controllers()[1].EndPoints[0].SecurityProtocol), security.Protocol(img.Broker(4).Endpoints[0].SecurityProtocol))
			if log := f.logged(); strings.Contains(log, "session has expired") || strings.Contains(log, "cannot log in") {
				t.Error(log)
			}
		})
	}
}

func TestWhatWouldNotWorkIsRefused(t *testing.T) {
	inFort(t, func(f *fort) {
		_, err := f.try(1, "SSL,C:SSL", withAuthorizer, "super.users=User:CN=node", "controller.quorum.voters=1@n1:9093,2@n2:9093",
			"controller.listener.names=C", "inter.broker.listener.name=L", "listeners=L://n1:9092,C://n1:9093")
		f.want("controllers reach each other as User:ANONYMOUS", err)
		_, err = f.try(1, "SSL", "ssl.keystore.location=none")
		f.want("listener L: ssl.keystore.location=none: file does not exist", err)
		f.start("PLAINTEXT")
		r, err := kadm.NewClient(f.client(nil)).AlterBrokerConfigs(f.Context(), []kadm.AlterConfig{{Name: "listener.security.protocol.map", Value: new("L:SSL")}}, 1)
		f.want("set it in server.properties", r, err)
	})
}

// Values that come over the wire name no variables. (CVE-2024-31141)
func TestProvidersAreNotForClients(t *testing.T) {
	t.Setenv("PASSWORD", "of-the-broker")
	inFort(t, func(f *fort) {
		f.start("SASL_PLAINTEXT", "config.providers=env", "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider")
		f.must(f.alter(f.client(nil, as("admin")), 1, "plain.sasl.jaas.config", strings.Replace(plainEntry, "pw-of-bob", "${env:PASSWORD}", 1)))
		f.hears(f.dial(nil), "0 0", byPlain, password("bob", "${env:PASSWORD}"))
	})
}

func TestWeakTLSIsNotAvailable(t *testing.T) {
	inFort(t, func(f *fort) {
		f.start("SSL")
		try := func(version, suite uint16, want string) {
			c := f.tlsOf("")
			c.MinVersion, c.MaxVersion, c.CipherSuites = version, version, []uint16{suite}
			f.hears(f.dial(c), want, versions)
		}
		try(tls.VersionTLS12, tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, "0")
		try(tls.VersionTLS12, tls.TLS_ECDHE_ECDSA_WITH_RC4_128_SHA, "closed")
		try(tls.VersionTLS11, tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA, "closed")
	})
}
