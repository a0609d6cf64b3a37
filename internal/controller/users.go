package controller

import (
	"context"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// textMax is the longest string that Kafka reads in a record.
const textMax = math.MaxInt16

// A UserChange sets or removes a SCRAM credential.
type UserChange struct {
	Name      string
	Mechanism scram.Mechanism
	Remove    bool

	// EndSessions removes the old credential before the new one is set, and removes the user's delegation tokens.
	// With Remove, it removes the tokens of a name that has no credential.
	EndSessions bool

	Iterations     int
	Salt           []byte
	SaltedPassword security.Secret
}

// A ChangedUser is the result for one user, with the first change that names that user.
type ChangedUser struct {
	UserChange
	Err error
}

// UserRecord returns the record that holds a credential.
func UserRecord(name string, m scram.Mechanism, c scram.Credential) metadata.Record {
	return &metadata.UserScramCredentialRecord{
		Name:       name,
		Mechanism:  int8(m),
		Salt:       slices.Clone(c.Salt),
		StoredKey:  c.StoredKey,
		ServerKey:  c.ServerKey,
		Iterations: int32(c.Iterations),
	}
}

// AlterUsers applies the valid changes, at most one per user. A user who loses its last credential also loses its
// delegation tokens. (Kafka class ScramControlManager, KIP-554.)
func (c *Controller) AlterUsers(ctx context.Context, changes []UserChange) ([]ChangedUser, error) {
	return c.decideWithinMemory(ctx, false,
		func(img *metadata.Image, _ decisionContext) ([]metadata.Record, []ChangedUser, error) {
			return alterUsers(img, changes)
		})
}

// HasUsers reports whether any user has a credential for a mechanism.
func HasUsers(img *metadata.Image, m scram.Mechanism) bool {
	for r := range img.ScramCredentials() {
		if r.Mechanism == int8(m) {
			return true
		}
	}
	return false
}

func alterUsers(img *metadata.Image, changes []UserChange) (records []metadata.Record, users []ChangedUser, _ error) {
	if len(changes) > recordsMax {
		return nil, nil, tooMany()
	}
	places := map[string]int{}
	for _, c := range changes {
		if i, again := places[c.Name]; !again {
			places[c.Name] = len(users)
			users = append(users, ChangedUser{c, c.check(img)})
		} else if users[i].Err == nil {
			users[i].Err = reject(DuplicateResource, "A user credential cannot be altered twice in the same request")
		}
	}
	revoked := map[string]bool{} // by principal
	for _, u := range users {
		if u.Err != nil {
			continue
		}
		records = append(records, u.records(img)...)
		if u.revokesTokens(img) {
			revoked[string(security.User(u.Name))] = true
		}
	}
	return append(records, removeTokensOf(img, revoked)...), users, nil
}

func hasCredential(img *metadata.Image, user string, m scram.Mechanism) bool {
	return img.Scram(metadata.ScramKey{User: user, Mechanism: int8(m)}) != nil
}

// records returns the records of a valid change.
func (c *UserChange) records(img *metadata.Image) (records []metadata.Record) {
	m := c.Mechanism
	removesOld := c.Remove || c.EndSessions
	if removesOld && hasCredential(img, c.Name, m) { // Kafka fails on the removal of a credential that does not exist
		records = append(records, &metadata.RemoveUserScramCredentialRecord{Name: c.Name, Mechanism: int8(m)})
	}
	if !c.Remove {
		credential := m.Credential([]byte(c.SaltedPassword.Reveal()), c.Salt, c.Iterations)
		records = append(records, UserRecord(c.Name, m, credential))
	}
	return records
}

// revokesTokens reports whether a valid change removes the user's delegation tokens.
func (c *UserChange) revokesTokens(img *metadata.Image) bool {
	keepsAnother := slices.ContainsFunc([]scram.Mechanism{scram.SHA256, scram.SHA512}, func(m scram.Mechanism) bool {
		return m != c.Mechanism && hasCredential(img, c.Name, m)
	})
	removesUser := c.Remove && !keepsAnother
	return removesUser || c.EndSessions
}

// removesOnlyTokens reports whether a change removes the tokens that a name without any credential still has.
func (c *UserChange) removesOnlyTokens(img *metadata.Image) bool {
	exists := hasCredential(img, c.Name, scram.SHA256) || hasCredential(img, c.Name, scram.SHA512)
	if !c.Remove || !c.EndSessions || exists {
		return false
	}
	return removeTokensOf(img, map[string]bool{string(security.User(c.Name)): true}) != nil
}

func (c *UserChange) check(img *metadata.Image) error {
	switch {
	case img.Feature(metadata.MetadataVersion) < metadata.Level3_5IV2:
		return reject(UnsupportedVersion, "The current metadata.version does not support SCRAM")
	case c.Name == "":
		return reject(UnacceptableCredential, "Username must not be empty")
	case !c.Mechanism.Valid():
		return reject(UnsupportedSASLMechanism, "Unknown SCRAM mechanism")
	case c.removesOnlyTokens(img):
	case c.Remove && !hasCredential(img, c.Name, c.Mechanism):
		return reject(ResourceNotFound, "Attempt to delete a user credential that does not exist")
	case c.Remove:
	case c.Iterations < scram.IterationsMin:
		return reject(UnacceptableCredential, "Too few iterations")
	case c.Iterations > scram.IterationsMax:
		return reject(UnacceptableCredential, "Too many iterations")
	case len(c.Name) > textMax:
		return reject(UnacceptableCredential, "Username must not be longer than %d bytes", textMax)
	default:
		if err := c.Mechanism.CheckSalted([]byte(c.SaltedPassword.Reveal()), c.Salt); err != nil {
			return reject(UnacceptableCredential, "%v", err)
		}
	}
	return nil
}
