package web

import (
	"time"

	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

var (
	authSuccesses = counter("kafka_server_socket_server_metrics_successful_authentication_total",
		"Connections that completed TLS and SASL authentication.", "listener")
	authFailures = counter("kafka_server_socket_server_metrics_failed_authentication_total",
		"Connections whose TLS handshake or SASL authentication failed or timed out.", "listener")
	reauthSuccesses = counter("kafka_server_socket_server_metrics_successful_reauthentication_total",
		"Successful SASL re-authentications (KIP-368).", "listener")
	reauthFailures = counter("kafka_server_socket_server_metrics_failed_reauthentication_total",
		"Failed SASL re-authentications (KIP-368).", "listener")
	reauthLatency = histogram("kafka_server_socket_server_metrics_reauthentication_latency",
		"Milliseconds from the SaslHandshake request of a re-authentication until it succeeded.", "listener")
	authWithoutReauth = counter("kafka_server_socket_server_metrics_successful_authentication_no_reauth_total",
		"SASL authentications by clients that do not support re-authentication (older than SaslAuthenticate v1).", "listener")
	sessionsExpired = counter("kafka_server_socket_server_metrics_expired_connections_killed_count",
		"Connections closed because their SASL session had expired.", "listener")
	certificateLeft = gauge("gregor_certificate_expiry_seconds",
		"Time until the earliest expiry in the listener's TLS certificate chain, or of the CA with which it verifies its peers; negative once a certificate has expired.", "listener")
)

// A SecureListener is a listener that uses TLS or SASL.
type SecureListener struct {
	Name string
	*wire.ListenerSecurity
	NotAfter time.Time // earliest expiry in its certificate chain; zero without TLS
}

// Authentication collects the authentication metrics and certificate expiry of each listener.
func Authentication(listeners func() []SecureListener) Collector {
	return func(w *metrics.Writer) {
		list := listeners()
		each := eachOf(w, list, func(l *SecureListener) []string { return []string{l.Name} })
		each(authSuccesses, func(l *SecureListener) int64 { return l.Auths.Successful.Load() })
		each(authFailures, func(l *SecureListener) int64 { return l.Auths.Failed.Load() })
		each(reauthSuccesses, func(l *SecureListener) int64 { return l.Reauths.Successful.Load() })
		each(reauthFailures, func(l *SecureListener) int64 { return l.Reauths.Failed.Load() })
		each(sessionsExpired, func(l *SecureListener) int64 { return l.Expired.Load() })
		each(authWithoutReauth, func(l *SecureListener) int64 { return l.NoReauth.Load() })
		w.Begin(reauthLatency)
		for _, l := range list {
			w.Histogram(&l.ReauthLatency, l.Name)
		}
		w.Begin(certificateLeft)
		for _, l := range list {
			if !l.NotAfter.IsZero() {
				w.Int(int64(time.Until(l.NotAfter).Seconds()), l.Name)
			}
		}
	}
}
