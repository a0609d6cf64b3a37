package access

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/source"
)

// An uncopied is what the source's clients rely on, and the mirror does not copy.
type uncopied struct {
	users []string
	acls  []acl.Binding
	next  time.Time // when to read it again
}

// The intervals of Survey. The source logs each request that it denies.
const (
	surveyInterval       = 30 * time.Second
	deniedSurveyInterval = time.Hour
)

func readUncopied(ctx context.Context, from *source.Cluster, d *mirroring.Definition) (u uncopied, err error) {
	u.users, err = from.ScramUsers(ctx)
	if (err == nil || hasNothingToCopy(err)) && !d.ACLs {
		u.acls, err = from.ACLs(ctx)
	}
	if hasNothingToCopy(err) {
		return u, nil
	}
	return u, err
}

// Survey reads what Missing compares, if that is due. After an error, the earlier result stays.
func (s *Syncer) Survey(ctx context.Context, d *mirroring.Definition) {
	before := *s.uncopied.Load()
	if time.Now().Before(before.next) {
		return
	}
	u, err := readUncopied(ctx, s.o.Source, d)
	if err != nil {
		u = before
	}
	u.next = time.Now().Add(surveyInterval)
	if errors.Is(err, source.ErrDenied) {
		u.next = time.Now().Add(deniedSurveyInterval)
	}
	s.uncopied.Store(&u)
}

// Missing returns the source's SCRAM users and uncopied ACLs that this cluster lacks. A user is a problem if this cluster has other
// SCRAM users, and ACLs that expect this one to run an application.
func (s *Syncer) Missing() Status { return s.uncopied.Load().missingIn(s.o.Image()) }

func (u *uncopied) missingIn(img *metadata.Image) (s Status) {
	if len(u.users)+len(u.acls) == 0 {
		return s
	}
	users, acls, applications := map[string]bool{}, map[acl.Binding]bool{}, map[string]bool{}
	for c := range img.ScramCredentials() {
		users[c.Name] = true
	}
	for record := range img.ACLs() {
		b := controller.BindingOf(record)
		acls[b] = true
		if isForApplication(b) {
			applications[string(b.Principal)] = true
		}
	}
	switch missing := slices.DeleteFunc(slices.Clone(u.users), func(name string) bool { return users[name] }); {
	case len(users) > 0 && slices.ContainsFunc(missing, func(name string) bool { return applications["User:"+name] }):
		s.Problems = []string{missingUsers(missing)}
	case len(missing) > 0:
		s.Notices = []string{missingUsers(missing)}
	}
	missing := slices.DeleteFunc(slices.Clone(u.acls), func(b acl.Binding) bool { return acls[b] || !mirrorstate.CopyableACL(b) })
	if len(missing) > 0 {
		s.Notices = append(s.Notices, fmt.Sprintf("ACLs that the source has and this cluster lacks: %d, such as %.500s; --acls copies them",
			len(missing), slices.MinFunc(missing, acl.Binding.Compare)))
	}
	return s
}

// isForApplication reports whether an ACL allows writing or joining a group. The mirror's own user needs neither.
func isForApplication(b acl.Binding) bool {
	return b.Permission == acl.Allow && (b.Operation == acl.Write || b.Operation == acl.All || b.Type == acl.Group && b.Operation == acl.Read)
}

func missingUsers(users []string) string {
	const namesMax = 20
	var names []string
	for _, name := range users[:min(len(users), namesMax)] {
		names = append(names, fmt.Sprintf("%.100q", name))
	}
	if more := len(users) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return fmt.Sprintf("passwords cannot be copied, and this cluster lacks these SCRAM users of the source: %s; create them with gregor users", strings.Join(names, ", "))
}
