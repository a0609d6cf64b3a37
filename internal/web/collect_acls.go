package web

import (
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

var (
	aclCount = gauge("kafka_server_authorizer_acls_total_count",
		"ACLs in the cluster. Present only if an authorizer is configured.")
	denials = counter("gregor_authorization_denied_total", "Operations that the authorizer denied.")
)

// Authorizer collects the number of ACLs and of denied operations.
func Authorizer(z *acl.Authorizer) Collector {
	return func(w *metrics.Writer) {
		acls, denied := z.Counts()
		w.Single(aclCount, int64(acls))
		w.Single(denials, denied)
	}
}
