package access

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/source"
)

// An uncopied is what the source's clients rely on to authenticate and to be authorized.
type uncopied struct {
	users map[string][]int8 // the SCRAM mechanisms of each
	acls  []acl.Binding     // sorted
	self  string            // the mirror's own user, if its name is known

	denied error     // the source does not let the mirror list them
	next   time.Time // when to read them again
}

// The intervals of Survey. The source logs each request that it denies.
const (
	surveyInterval       = 30 * time.Second
	deniedSurveyInterval = time.Hour
)

func readUncopied(ctx context.Context, from *source.Cluster) (u uncopied, err error) {
	u.users, err = from.ScramUsers(ctx)
	if err == nil || hasNothingToCopy(err) {
		u.acls, err = from.ACLs(ctx)
	}
	slices.SortFunc(u.acls, acl.Binding.Compare)
	u.self = from.User()
	if hasNothingToCopy(err) {
		return u, nil
	}
	return u, err
}

// Survey reads what Missing compares, if that is due. After an error, the earlier result stays.
func (s *Syncer) Survey(ctx context.Context) {
	before := *s.uncopied.Load()
	if time.Now().Before(before.next) {
		return
	}
	u, err := readUncopied(ctx, s.o.Source)
	if err != nil {
		u = before
	}
	u.next = time.Now().Add(surveyInterval)
	if errors.Is(err, source.ErrDenied) {
		u.denied = err
		u.next = time.Now().Add(deniedSurveyInterval)
	}
	s.uncopied.Store(&u)
}

// Missing returns what this cluster lacks of the source's SCRAM users and uncopied ACLs. The problems would lock out an
// application of the mirrored topics. It omits what the definition waives.
func (s *Syncer) Missing(d *mirroring.Definition) Status {
	u := s.uncopied.Load()
	status := u.missingIn(s.o, d)
	if u.denied != nil && !(d.Waives(mirroring.WithoutUsers) && d.Waives(mirroring.WithoutACLs)) {
		status.Notices = append(status.Notices, fmt.Sprintf("cannot tell whether this cluster has the source's users and ACLs: %v", u.denied))
	}
	return status
}
