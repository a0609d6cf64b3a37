package api

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/scram"
)

// describeUserSCRAM returns the SCRAM mechanisms and iteration counts of users, but never their keys. An empty user
// list requests all users.
func (s *Server) describeUserSCRAM(_ context.Context, _ *Request, req *kmsg.DescribeUserSCRAMCredentialsRequest) (*kmsg.DescribeUserSCRAMCredentialsResponse, error) {
	resp := kmsg.NewPtrDescribeUserSCRAMCredentialsResponse()
	img := s.Metadata()
	requested := make(map[string]int)
	for _, u := range req.Users {
		requested[u.Name]++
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
		result.ErrorCode, result.ErrorMessage = errcode.Of(err), errcode.Message(err)
		resp.Results = append(resp.Results, result)
	}
	return resp, nil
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
