package api

import (
	"context"
	"crypto/hmac"
	"encoding/json"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/accessstate"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/security/scram"
)

// describeUserSCRAM returns the SCRAM mechanisms and iteration counts of users, but never their keys. An empty user
// list requests all users.
func (s *Server) describeUserSCRAM(_ context.Context, r *Request, req *kmsg.DescribeUserSCRAMCredentialsRequest) (*kmsg.DescribeUserSCRAMCredentialsResponse, error) {
	resp := kmsg.NewPtrDescribeUserSCRAMCredentialsResponse()
	img := s.Metadata()
	if _, found := extension.Find(&req.UnknownTags, extension.GuardsTag); found {
		value, _ := json.Marshal(accessstate.GuardsOf(img)) // cannot fail
		resp.UnknownTags.Set(extension.GuardsTag, value)
	}
	requested := make(map[string]int)
	storedKeys := make(map[string][]byte) // of the users whose password is to be compared
	for _, u := range req.Users {
		requested[u.Name]++
		if key, found := extension.Find(&u.UnknownTags, extension.ComparePasswordTag); found {
			storedKeys[u.Name] = key
		}
	}
	// A comparison tests a password without the delay of a failed login, so it is only for callers who could set one.
	if len(storedKeys) > 0 && !s.authorizeSilently(r, acl.Alter, acl.Cluster, acl.ClusterName) {
		clear(storedKeys)
	}
	if len(req.Users) == 0 {
		for r := range img.ScramCredentials() {
			requested[r.Name] = 1
		}
	}
	for _, user := range slices.Sorted(maps.Keys(requested)) {
		result := kmsg.NewDescribeUserSCRAMCredentialsResponseResult()
		result.User = user
		result.CredentialInfos = scramInfos(img, user)
		err := checkSCRAMUser(user, requested[user], len(result.CredentialInfos))
		if err != nil {
			result.CredentialInfos = nil
		}
		if key, found := storedKeys[user]; found {
			s.comparePassword(img, &result, key)
		}
		result.ErrorCode, result.ErrorMessage = errcode.Of(err), errcode.Message(err)
		resp.Results = append(resp.Results, result)
	}
	return resp, nil
}

// comparePassword adds extension.ComparePasswordTag to the credentials of a result.
func (s *Server) comparePassword(img *metadata.Image, result *kmsg.DescribeUserSCRAMCredentialsResponseResult, storedKey []byte) {
	for i := range result.CredentialInfos {
		info := &result.CredentialInfos[i]
		stored := img.Scram(metadata.ScramKey{User: result.User, Mechanism: info.Mechanism})
		value, _ := json.Marshal(extension.PasswordComparison{ // cannot fail
			Salt:      stored.Salt,
			Matches:   hmac.Equal(stored.StoredKey, storedKey),
			RolloutMs: s.Config().Milliseconds("gregor.sasl.password.rollout.ms").Milliseconds(),

			UsedByNode: s.logsInWith(stored),
		})
		info.UnknownTags.Set(extension.ComparePasswordTag, value)
	}
}

// logsInWith reports whether this node logs in to other nodes with a credential. It does not if it has another password,
// so nothing hinders an operator from setting the node's password again.
func (s *Server) logsInWith(stored *metadata.UserScramCredentialRecord) bool {
	if s.NodePassword == nil {
		return false
	}
	m := scram.Mechanism(stored.Mechanism)
	password, found := s.NodePassword(stored.Name, m)
	if !found {
		return false
	}
	salted, err := m.Salt(password, stored.Salt, int(stored.Iterations))
	return err == nil && hmac.Equal(m.Credential(salted, stored.Salt, int(stored.Iterations)).StoredKey, stored.StoredKey)
}

func checkSCRAMUser(user string, times, credentials int) error {
	switch {
	case times > 1:
		return errcode.New(kerr.DuplicateResource, "Cannot describe SCRAM credentials for the same user twice in a single request: "+user)
	case credentials == 0:
		return errcode.New(kerr.ResourceNotFound, "Attempt to describe a user credential that does not exist: "+user)
	}
	return nil
}

func scramInfos(img *metadata.Image, user string) (infos []kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo) {
	for _, m := range []scram.Mechanism{scram.SHA256, scram.SHA512} {
		if r := img.Scram(metadata.ScramKey{User: user, Mechanism: int8(m)}); r != nil {
			infos = append(infos, kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo{Mechanism: r.Mechanism, Iterations: r.Iterations})
		}
	}
	return infos
}
