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

// AlterUsers applies the valid changes, at most one per user. (Kafka class ScramControlManager, KIP-554.)
func (c *Controller) AlterUsers(ctx context.Context, changes []UserChange) ([]ChangedUser, error) {
	return decide(ctx, c, false,
		func(img *metadata.Image, _ decisionContext) ([]metadata.Record, []ChangedUser, error) {
			return alterUsers(img, changes)
		})
}

// AddFirstUsers adds the users whose mechanism has no credential in the cluster, and returns them. It never replaces a
// credential, and adds nothing to a cluster that has users for the mechanism.
func (c *Controller) AddFirstUsers(ctx context.Context, users []scram.User) ([]scram.User, error) {
	return decide(ctx, c, false,
		func(img *metadata.Image, _ decisionContext) (records []metadata.Record, added []scram.User, _ error) {
			if img.Feature(metadata.MetadataVersion) < metadata.Level3_5IV2 {
				return nil, nil, reject(UnsupportedVersion, "The current metadata.version does not support SCRAM")
			}
			for _, u := range users {
				if !HasUsers(img, u.Mechanism) {
					records = append(records, UserRecord(u.Name, u.Mechanism, u.Credential))
					added = append(added, u)
				}
			}
			return records, added, nil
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
	for _, u := range users {
		switch m := u.Mechanism; {
		case u.Err != nil:
		case u.Remove:
			records = append(records, &metadata.RemoveUserScramCredentialRecord{Name: u.Name, Mechanism: int8(m)})
		default:
			records = append(records,
				UserRecord(u.Name, m, m.Credential([]byte(u.SaltedPassword.Reveal()), u.Salt, u.Iterations)))
		}
	}
	return records, users, nil
}

func (c *UserChange) check(img *metadata.Image) error {
	switch {
	case img.Feature(metadata.MetadataVersion) < metadata.Level3_5IV2:
		return reject(UnsupportedVersion, "The current metadata.version does not support SCRAM")
	case c.Name == "":
		return reject(UnacceptableCredential, "Username must not be empty")
	case !c.Mechanism.Valid():
		return reject(UnsupportedSASLMechanism, "Unknown SCRAM mechanism")
	case c.Remove && img.Scram(metadata.ScramKey{User: c.Name, Mechanism: int8(c.Mechanism)}) == nil:
		return reject(ResourceNotFound, "Attempt to delete a user credential that does not exist")
	case c.Remove:
	case c.Iterations < scram.IterationsMin:
		return reject(UnacceptableCredential, "Too few iterations")
	case c.Iterations > scram.IterationsMax:
		return reject(UnacceptableCredential, "Too many iterations")
	case c.SaltedPassword.Reveal() == "":
		return reject(UnacceptableCredential, "Salted password must not be empty")
	case max(len(c.Name), len(c.Salt)) > textMax:
		return reject(UnacceptableCredential, "Username and salt must not be longer than %d bytes", textMax)
	}
	return nil
}
