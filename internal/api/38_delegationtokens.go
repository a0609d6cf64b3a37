package api

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// tokenRequestsForbidden reports whether the caller must not use the delegation token APIs, because it is unauthenticated or
// has authenticated with a token. A broker must not forward such a request, because an Envelope does not carry the client's
// security protocol. (Kafka method KafkaApis.allowTokenRequests.)
func tokenRequestsForbidden(r *Request) bool {
	unauthenticated := r.Protocol == security.Plaintext || r.Protocol == security.SSL && r.Caller.Principal == security.Anonymous
	return r.Caller.ByToken || unauthenticated && !r.Forwarded
}

func (s *Server) tokenHMAC(t *controller.Token) []byte {
	return scram.TokenHMAC(security.Hide(s.Config().TokenKey()), t.TokenID)
}

func (s *Server) createToken(ctx context.Context, r *Request, req *kmsg.CreateDelegationTokenRequest) (*kmsg.CreateDelegationTokenResponse, error) {
	resp, owner := &kmsg.CreateDelegationTokenResponse{IssueTimestamp: -1, ExpiryTimestamp: -1, MaxTimestamp: -1}, r.Caller.Principal
	if name := textOf(req.OwnerPrincipalName); name != "" {
		owner = security.Principal(textOf(req.OwnerPrincipalType) + ":" + name)
	}
	resp.PrincipalType, resp.PrincipalName = owner.Split()
	resp.TokenRequesterPrincipalType, resp.TokenRequesterPrincipalName = r.Caller.Principal.Split()
	t, err := s.issueToken(ctx, r, owner, req)
	resp.ErrorCode = errcode.Of(err)
	if err == nil {
		resp.TokenID, resp.HMAC = t.TokenID, s.tokenHMAC(t)
		resp.IssueTimestamp, resp.ExpiryTimestamp, resp.MaxTimestamp = t.IssueTimestamp, t.ExpirationTimestamp, t.MaxTimestamp
	} else if resp.ErrorCode == kerr.DelegationTokenAuthDisabled.Code {
		s.logDisabled(r, errors.New("delegation tokens are disabled: delegation.token.secret.key is not set"))
	}
	return resp, nil
}

func (s *Server) issueToken(ctx context.Context, r *Request, owner security.Principal, req *kmsg.CreateDelegationTokenRequest) (*controller.Token, error) {
	switch {
	case tokenRequestsForbidden(r):
		return nil, kerr.DelegationTokenRequestNotAllowed
	case owner != r.Caller.Principal && !s.authorize(r, acl.CreateTokens, acl.User, string(owner)):
		return nil, kerr.DelegationTokenAuthorizationFailed
	}
	t := controller.Token{Owner: string(owner), Requester: string(r.Caller.Principal)}
	for _, renewer := range req.Renewers {
		if renewer.PrincipalType != "User" {
			return nil, kerr.InvalidPrincipalType
		}
		t.Renewers = append(t.Renewers, string(security.User(renewer.PrincipalName)))
	}
	return s.Controller.CreateToken(ctx, t, req.MaxLifetimeMillis)
}

func (s *Server) renewToken(ctx context.Context, r *Request, req *kmsg.RenewDelegationTokenRequest) (*kmsg.RenewDelegationTokenResponse, error) {
	expiry, err := s.changeToken(ctx, r, controller.TokenChange{HMAC: req.HMAC, Renew: true, PeriodMs: req.RenewTimeMillis})
	return &kmsg.RenewDelegationTokenResponse{ErrorCode: errcode.Of(err), ExpiryTimestamp: expiry}, nil
}

func (s *Server) expireToken(ctx context.Context, r *Request, req *kmsg.ExpireDelegationTokenRequest) (*kmsg.ExpireDelegationTokenResponse, error) {
	expiry, err := s.changeToken(ctx, r, controller.TokenChange{HMAC: req.HMAC, PeriodMs: req.ExpiryPeriodMillis})
	return &kmsg.ExpireDelegationTokenResponse{ErrorCode: errcode.Of(err), ExpiryTimestamp: expiry}, nil
}

func (s *Server) changeToken(ctx context.Context, r *Request, change controller.TokenChange) (expiry int64, _ error) {
	if tokenRequestsForbidden(r) {
		return -1, kerr.DelegationTokenRequestNotAllowed
	}
	change.By = r.Caller.Principal
	t, err := s.Controller.ChangeToken(ctx, change)
	if err != nil {
		return -1, err
	}
	return t.ExpirationTimestamp, nil
}

// describeTokens lists the tokens that the caller may see, oldest first and including their HMACs. A null owner list
// requests the tokens of all owners.
func (s *Server) describeTokens(_ context.Context, r *Request, req *kmsg.DescribeDelegationTokenRequest) (*kmsg.DescribeDelegationTokenResponse, error) {
	switch {
	case tokenRequestsForbidden(r):
		return &kmsg.DescribeDelegationTokenResponse{ErrorCode: kerr.DelegationTokenRequestNotAllowed.Code}, nil
	case s.Config().TokenKey() == "":
		return &kmsg.DescribeDelegationTokenResponse{ErrorCode: kerr.DelegationTokenAuthDisabled.Code}, nil
	}
	resp, owners := kmsg.NewPtrDescribeDelegationTokenResponse(), map[string]bool{}
	for _, o := range req.Owners {
		owners[o.PrincipalType+":"+o.PrincipalName] = true
	}
	for t := range s.Metadata().DelegationTokens() {
		parties := append([]string{t.Owner, t.Requester}, t.Renewers...)
		requested := req.Owners == nil || slices.ContainsFunc(parties, func(p string) bool { return owners[p] })
		if requested && (slices.Contains(parties, string(r.Caller.Principal)) ||
			s.authorizeSilently(r, acl.Describe, acl.DelegationToken, t.TokenID) || s.authorizeSilently(r, acl.DescribeTokens, acl.User, t.Owner)) {
			resp.TokenDetails = append(resp.TokenDetails, s.tokenDetail(t))
		}
	}
	slices.SortFunc(resp.TokenDetails, func(a, b kmsg.DescribeDelegationTokenResponseTokenDetail) int {
		return cmp.Or(cmp.Compare(a.IssueTimestamp, b.IssueTimestamp), cmp.Compare(a.TokenID, b.TokenID))
	})
	return resp, nil
}

func (s *Server) tokenDetail(t *controller.Token) kmsg.DescribeDelegationTokenResponseTokenDetail {
	d := kmsg.DescribeDelegationTokenResponseTokenDetail{
		TokenID: t.TokenID, HMAC: s.tokenHMAC(t), IssueTimestamp: t.IssueTimestamp, ExpiryTimestamp: t.ExpirationTimestamp, MaxTimestamp: t.MaxTimestamp,
	}
	d.PrincipalType, d.PrincipalName = security.Principal(t.Owner).Split()
	d.TokenRequesterPrincipalType, d.TokenRequesterPrincipalName = security.Principal(t.Requester).Split()
	for _, renewer := range t.Renewers {
		kind, name := security.Principal(renewer).Split()
		d.Renewers = append(d.Renewers, kmsg.DescribeDelegationTokenResponseTokenDetailRenewer{PrincipalType: kind, PrincipalName: name})
	}
	return d
}
