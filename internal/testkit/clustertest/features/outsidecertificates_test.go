package features

import (
	"crypto/tls"
	"crypto/x509"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/channels"
	"github.com/gregor-kafka/gregor/internal/security/certs"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

const (
	withStores = " ssl.keystore.type=PEM ssl.truststore.type=PEM ssl.keystore.location=node ssl.truststore.location=ca "
	// sharedKeystore has a listener for clients without TLS, and the listeners TLS and BROKERS with the same keystore.
	sharedKeystore = "process.roles=broker,controller controller.quorum.voters=1@n1:9093 controller.listener.names=C " +
		"listeners=PLAINTEXT://n1:9092,C://n1:9093,BROKERS://n1:9094,TLS://n1:9095 inter.broker.listener.name=BROKERS " +
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,C:SSL,BROKERS:SSL,TLS:SSL" + withStores
)

func (w *world) newCA() *certs.CA {
	ca, err := certs.NewCA("authority")
	w.Must(err)
	return ca
}

func (w *world) issue(path string, ca *certs.CA, lifetime time.Duration) {
	cert, key, err := ca.Issue(certs.Leaf{Name: "node", Hosts: []string{"n1"}, NotAfter: time.Now().Add(lifetime)})
	w.Must(err)
	w.files.Store(path, slices.Concat(key, cert))
}

// handshakes reports for each port of node 1 whether a client that trusts a CA can connect.
func (w *world) handshakes(ca *certs.CA, ports ...string) (results []bool) {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca.CertPEM())
	for _, port := range ports {
		socket, err := w.Dial(w.Context(), "tcp", "n1:"+port)
		w.Must(err)
		results = append(results, tls.Client(socket, &tls.Config{RootCAs: roots, ServerName: "n1"}).Handshake() == nil)
		socket.Close()
	}
	return results
}

func TestExpiredCertificate(t *testing.T) {
	eachCell(t, []failure{"expiry"}, func(w *world, _ failure, restart bool) {
		ca := w.newCA()
		w.files.Store("ca", ca.CertPEM())
		w.issue("node", ca, time.Minute)
		w.Configure(strings.Fields(sharedKeystore), 1)
		w.Start(1)
		w.Must(harness.TryCreate(w.Context(), w.FastClient(), harness.Assigned("local", 1)))
		w.wantServed(nil, "a")

		time.Sleep(time.Minute)
		if restart {
			w.restart(15*time.Second, 1)
		}
		w.awaitProblem(1, problem.CertificateInvalid, true)
		w.wantServed(nil, "a", "b")

		w.issue("node", ca, time.Hour)
		w.awaitProblem(1, problem.CertificateInvalid, false)
		w.Want("handshakes", w.handshakes(ca, "9093", "9094", "9095"), "[true true true]")
	})
}

func TestNewNodeRejectsExpiredCertificate(t *testing.T) {
	runWorld(t, "", func(w *world) {
		ca := w.newCA()
		w.files.Store("ca", ca.CertPEM())
		w.issue("node", ca, -time.Minute)
		w.Configure(strings.Fields(sharedKeystore), 1)
		w.wantRejectedStartup("expired", 1)
	})
}

func TestWrongRenewalIsLoadedByNoListener(t *testing.T) {
	t.Parallel()
	const standalone = "listeners=SSL://n1:9095" + withStores
	mistakes := map[string]func(w *world, ca *certs.CA){
		"another CA": func(w *world, _ *certs.CA) { w.issue("node", w.newCA(), time.Hour) },
		"expired":    func(w *world, ca *certs.CA) { w.issue("node", ca, -time.Minute) },
		"both files": func(w *world, _ *certs.CA) { // only the listeners between nodes can tell that this is wrong
			other := w.newCA()
			w.files.Store("ca", other.CertPEM())
			w.issue("node", other, time.Hour)
		},
	}
	for _, c := range []struct{ settings, mistake, ports string }{
		{sharedKeystore, "another CA", "9093 9094 9095"}, {sharedKeystore, "expired", "9093 9094 9095"}, {sharedKeystore, "both files", "9093 9094 9095"},
		{standalone, "another CA", "9095"}, {standalone, "expired", "9095"},
	} {
		runWorld(t, c.mistake+" "+c.ports, func(w *world) {
			ca, ports := w.newCA(), strings.Fields(c.ports)
			w.files.Store("ca", ca.CertPEM())
			w.issue("node", ca, time.Hour)
			w.Configure(strings.Fields(c.settings), 1)
			w.Start(1)

			mistakes[c.mistake](w, ca)
			w.awaitProblem(1, problem.ReloadFailed, true)
			w.Want("handshakes", w.handshakes(ca, ports...), slices.Repeat([]bool{true}, len(ports)))

			w.files.Store("ca", ca.CertPEM())
			w.issue("node", ca, time.Hour)
			w.awaitProblem(1, problem.ReloadFailed, false)
		})
	}
}

func TestRejectedStoreDoesNotHoldUpAnother(t *testing.T) {
	runWorld(t, "", func(w *world) {
		ca := w.newCA()
		w.files.Store("ca", ca.CertPEM())
		w.issue("node", ca, time.Hour)
		w.issue("public", ca, 2*channels.StoresInterval)
		w.Configure(strings.Fields(sharedKeystore+"listener.name.tls.ssl.keystore.location=public"), 1)
		w.Start(1)
		w.files.Store("node", []byte("broken"))
		w.issue("public", ca, time.Hour)
		time.Sleep(3 * channels.StoresInterval)
		w.Want("handshakes", w.handshakes(ca, "9094", "9095"), "[true true]")
	})
}
