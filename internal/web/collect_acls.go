package web

import (
	"github.com/gregor-kafka/gregor/internal/metrics"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

var (
	aclCount = gauge("kafka_server_authorizer_acls_total_count", "ACLs of the cluster; only with an authorizer.")
	denials  = counter("gregor_authorization_denied_total", "What callers have asked for and were denied.")
)

// Authorizer collects what one has, and has denied.
func Authorizer(z *acl.Authorizer) Collector {
	return func(w *metrics.Writer) {
		acls, denied := z.Counts()
		w.Single(aclCount, int64(acls))
		w.Single(denials, denied)
	}
}
