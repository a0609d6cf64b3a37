package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// A StoredPassword compares a credential in the cluster with a password.
type StoredPassword struct {
	Iterations int32
	Compared   bool // false on Apache Kafka, and without Alter on the cluster; the other fields are then zero

	extension.PasswordComparison
}

// ComparePassword returns each credential of a user, and whether it has the password.
func (c *Client) ComparePassword(ctx context.Context, user string, password security.Secret) (map[scram.Mechanism]StoredPassword, error) {
	broker, _, err := c.responsiveBroker(ctx)
	if err != nil {
		return nil, err
	}
	stored, err := describePassword(ctx, broker, user, nil)
	if err != nil {
		return nil, err
	}
	for m, s := range stored {
		if !s.Compared || !m.Valid() || CheckIterations(s.Iterations) != nil {
			continue
		}
		salted, err := m.Salt(password, s.Salt, int(s.Iterations))
		if err != nil {
			return nil, err
		}
		again, err := describePassword(ctx, broker, user, m.Credential(salted, s.Salt, int(s.Iterations)).StoredKey)
		if err != nil {
			return nil, err
		}
		s.Matches = again[m].Matches
		stored[m] = s
	}
	return stored, nil
}

// describePassword has a broker compare the credentials of a user with a StoredKey, which may be nil.
func describePassword(ctx context.Context, broker kmsg.Requestor, user string, storedKey []byte) (map[scram.Mechanism]StoredPassword, error) {
	req := kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: user}}}
	req.Users[0].UnknownTags.Set(extension.ComparePasswordTag, storedKey)
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	if err := responseError(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, fmt.Errorf("user %q: %w", user, err)
	}
	stored := map[scram.Mechanism]StoredPassword{}
	for _, result := range resp.Results {
		if result.ErrorCode != 0 && result.ErrorCode != kerr.ResourceNotFound.Code {
			return nil, fmt.Errorf("user %q: %w", user, responseError(result.ErrorCode, result.ErrorMessage))
		}
		for _, info := range result.CredentialInfos {
			s := StoredPassword{Iterations: info.Iterations}
			if value, found := extension.Find(&info.UnknownTags, extension.ComparePasswordTag); found {
				s.Compared = json.Unmarshal(value, &s.PasswordComparison) == nil
			}
			stored[scram.Mechanism(info.Mechanism)] = s
		}
	}
	return stored, nil
}

// SetPassword creates or replaces a user's credential for each mechanism, and returns the credentials that it set. The
// sessions of a replaced credential end after the brokers' rollout time. A credential that already has the password keeps
// its salt, and so its sessions. If iterations is 0, a credential keeps its count, and a new one gets the minimum. It may set
// more mechanisms than it is given; see AffectedMechanisms.
func (c *Client) SetPassword(ctx context.Context, user string, password security.Secret, mechanisms []scram.Mechanism, iterations int32) ([]Credential, error) {
	return c.setPassword(ctx, passwordChange{user: user, password: password, iterations: iterations}, mechanisms)
}

// SetPasswordAndEndSessions is like SetPassword, but ends the sessions of the old credentials at once and removes the
// user's delegation tokens. If the cluster cannot do that, it sets the password and returns an error.
func (c *Client) SetPasswordAndEndSessions(ctx context.Context, user string, password security.Secret, mechanisms []scram.Mechanism, iterations int32) ([]Credential, error) {
	set, err := c.setPassword(ctx, passwordChange{user: user, password: password, iterations: iterations, endSessions: true}, mechanisms)
	if err == nil && slices.ContainsFunc(set, func(c Credential) bool { return !c.SessionsEnded }) {
		err = fmt.Errorf("the password of %q is set, but its connections and delegation tokens remain, because the active controller "+
			"is Apache Kafka or an earlier gregor; remove the user's ACLs to stop them", user)
	}
	return set, err
}

type passwordChange struct {
	user        string
	password    security.Secret
	iterations  int32
	endSessions bool
}

// AffectedMechanisms returns the mechanisms that get a password which is set for the chosen ones. If that replaces a
// password or ends the sessions, they include the user's other credential, because the old password would stay valid there.
// That one is first, so that the same call finishes the change after a failure.
func AffectedMechanisms(stored map[scram.Mechanism]StoredPassword, chosen []scram.Mechanism, endSessions bool) (all []scram.Mechanism) {
	differs := func(m scram.Mechanism) bool { return stored[m].Iterations > 0 && !stored[m].Matches }
	replaces := slices.ContainsFunc(chosen, differs)
	for _, m := range []scram.Mechanism{scram.SHA256, scram.SHA512} {
		isOther := stored[m].Iterations > 0 && !slices.Contains(chosen, m)
		if isOther && (endSessions || replaces && differs(m)) {
			all = append(all, m)
		}
	}
	return append(all, chosen...)
}

// setPassword sends one request per mechanism, because a request may name a user only once.
func (c *Client) setPassword(ctx context.Context, change passwordChange, mechanisms []scram.Mechanism) (set []Credential, _ error) {
	if err := CheckIterations(cmp.Or(change.iterations, scram.IterationsMin)); err != nil {
		return nil, err
	}
	stored, err := c.ComparePassword(ctx, change.user, change.password)
	if err != nil && !Denied(err) { // the change itself reports a missing permission
		return nil, err
	}
	salts := map[scram.Mechanism][]byte{}
	for _, m := range c.ownMechanismLast(ctx, change.user, AffectedMechanisms(stored, mechanisms, change.endSessions)) {
		one := change
		if !slices.Contains(mechanisms, m) {
			one.iterations = 0
		}
		credential, salt, err := c.upsert(ctx, one, m, stored[m])
		if err != nil {
			return set, err
		}
		set = append(set, credential)
		salts[m] = salt
	}
	c.awaitCredentials(ctx, change.user, salts)
	slices.SortFunc(set, compareMechanisms)
	return set, nil
}

// upsert sets one credential, and returns it with its salt. It also sends one that seems unchanged, because the broker
// that has compared it may have had old metadata.
func (c *Client) upsert(ctx context.Context, change passwordChange, m scram.Mechanism, old StoredPassword) (Credential, []byte, error) {
	iterations := cmp.Or(change.iterations, max(old.Iterations, scram.IterationsMin))
	set := Credential{User: change.user, Mechanism: m.String(), Iterations: iterations}
	salt := scram.NewSalt()
	switch {
	case change.endSessions:
	case old.Matches && old.Iterations == iterations:
		set.Unchanged = true
		salt = old.Salt
	case old.Compared:
		set.RolloutMs = &old.RolloutMs
	}
	salted, err := m.Salt(change.password, salt, int(iterations))
	if err != nil {
		return set, nil, err
	}
	req := kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		{Name: change.user, Mechanism: int8(m), Iterations: iterations, Salt: salt, SaltedPassword: salted},
	}}
	if change.endSessions {
		req.Upsertions[0].UnknownTags.Set(extension.EndSessionsTag, nil)
	}
	resp, err := req.RequestWith(ctx, c.kafka)
	if err != nil {
		return set, nil, err
	}
	for _, result := range resp.Results {
		if err := responseError(result.ErrorCode, result.ErrorMessage); err != nil {
			return set, nil, fmt.Errorf("user %q: %w", change.user, err)
		}
		_, set.SessionsEnded = extension.Find(&result.UnknownTags, extension.EndSessionsTag)
	}
	return set, salt, nil
}

// Effect says what setting a password has done to the sessions of a credential. It is "" if that is unknown, or if there
// were none.
func (c Credential) Effect() string {
	switch {
	case c.SessionsEnded:
		return "its connections are closed, and the user's delegation tokens are removed"
	case c.Unchanged:
		return "the password is unchanged, so its connections stay open"
	case c.RolloutMs != nil:
		return RolloutText(*c.RolloutMs)
	}
	return ""
}

// RolloutText says when the connections of a replaced password are closed.
func RolloutText(ms int64) string {
	return "the old connections are closed in " + human.DurationInWords(time.Duration(ms)*time.Millisecond)
}

func compareMechanisms(a, b Credential) int { return strings.Compare(a.Mechanism, b.Mechanism) }

// ownMechanismLast orders the changes of a user's credentials, because the client can send no further request once it has
// ended its own sessions.
func (c *Client) ownMechanismLast(ctx context.Context, user string, mechanisms []scram.Mechanism) []scram.Mechanism {
	i := slices.IndexFunc(mechanisms, func(m scram.Mechanism) bool { return c.AuthenticatesAs(ctx, user, m) })
	if i < 0 {
		return mechanisms
	}
	return slices.Concat(mechanisms[:i], mechanisms[i+1:], mechanisms[i:i+1])
}

// AuthenticatesAs reports whether the client's own connections use a SCRAM credential. It reads the user from the
// mechanism's first message, because the settings can come from flags, properties or a JAAS file. It sends nothing.
func (c *Client) AuthenticatesAs(ctx context.Context, user string, m scram.Mechanism) bool {
	own, _ := c.kafka.OptValue(kgo.SASL).([]sasl.Mechanism)
	if len(own) == 0 || own[0].Name() != m.String() {
		return false
	}
	_, first, err := own[0].Authenticate(ctx, "")
	escaped := strings.NewReplacer("=", "=3D", ",", "=2C").Replace(user)
	return err == nil && strings.Contains(string(first), ",n="+escaped+",r=")
}
