package access

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/source"
)

func TestUnlistedACLsProtectTheRecords(t *testing.T) {
	f := func(errList error, hasLogin, wantProtected bool) {
		t.Helper()
		p, err := policyWithout(errList, hasLogin)
		isProtected := acl.Widens(p.Of("t"), acl.Policy{}.Of("t")) != nil
		if err != nil || isProtected != wantProtected {
			t.Errorf("got protection %v and error %v, want %v and no error", isProtected, err, wantProtected)
		}
	}
	f(source.ErrCannotList, false, false)
	f(source.ErrCannotList, true, true)
	f(source.ErrDenied, false, true)
	f(errRescue, false, true)
}
