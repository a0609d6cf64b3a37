package source

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata/accessstate"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/security/visibility"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// Errors that describe the source, and not a failure.
var (
	ErrNoAuthorizer = errors.New("the source has no authorizer")
	ErrCannotList   = errors.New("the source's version cannot list them")
)

// ACLs returns all ACLs of the source, which may include types that this release does not know.
func (c *Cluster) ACLs(ctx context.Context) ([]acl.Binding, error) {
	return c.describeACLs(ctx, AnyBroker, kmsg.ACLResourceTypeAny)
}

// LacksAuthorizer reports whether a broker of the source, or AnyBroker, is known to have no authorizer.
func (c *Cluster) LacksAuthorizer(ctx context.Context, broker int32) bool {
	_, err := c.describeACLs(ctx, broker, kmsg.ACLResourceTypeCluster)
	return errors.Is(err, ErrNoAuthorizer)
}

// AccessSettings returns the settings of a broker that responds. With an error, or if the source withholds the settings, it
// returns the defaults, which allow the least. The source needs logins only if this client has needed credentials.
func (c *Cluster) AccessSettings(ctx context.Context, hasAuthorizer bool) (settings acl.Settings, withheld bool, err error) {
	hasCredentials := c.HasCredentials()
	if hasAuthorizer || hasCredentials {
		settings, withheld, err = c.describeSettings(ctx)
	}
	if !hasAuthorizer {
		settings = acl.Settings{Logins: settings.Logins}
	}
	switch {
	case !hasCredentials:
		settings.Logins = acl.LoginsUnknown
	case settings.Logins == acl.LoginsUnknown:
		settings.Logins = acl.SomeLogins
	}
	return settings, withheld, err
}

func (c *Cluster) describeSettings(ctx context.Context) (_ acl.Settings, withheld bool, _ error) {
	resp, responder, err := c.discover(ctx, []string{})
	if err != nil {
		return acl.SettingsOf(nil), false, err
	}
	id := resp.Brokers[0].NodeID // the responder may be a bootstrap address that no broker advertises
	for broker, address := range brokersOf(resp) {
		if address == responder {
			id = broker
		}
	}
	settings, err := visibility.AccessSettings(ctx, requestor{c, id}, id)
	if _, isResponse := errors.AsType[*kerr.Error](err); isResponse || isUnsupported(err) {
		return settings, true, nil
	}
	return settings, false, err
}

func (c *Cluster) describeACLs(ctx context.Context, broker int32, of kmsg.ACLResourceType) (list []acl.Binding, _ error) {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourcePatternType = of, kmsg.ACLResourcePatternTypeAny
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	r, err := c.requestListing(ctx, broker, req, 3)
	if err != nil {
		return nil, err
	}
	resp := r.(*kmsg.DescribeACLsResponse)
	if resp.ErrorCode == kerr.SecurityDisabled.Code {
		return nil, ErrNoAuthorizer
	}
	if err := listingError(resp.ErrorCode, describeClusterRight); err != nil {
		return nil, err
	}
	for _, resource := range resp.Resources {
		p := acl.Pattern{Type: acl.ResourceType(resource.ResourceType), Kind: acl.PatternType(resource.ResourcePatternType), Name: resource.ResourceName}
		for _, a := range resource.ACLs {
			list = append(list, acl.Binding{
				Pattern: p, Principal: security.Principal(a.Principal), Host: a.Host,
				Operation: acl.Operation(a.Operation), Permission: acl.Permission(a.PermissionType),
			})
		}
	}
	return list, nil
}

// requestListing sends a request that older sources and managed services may lack.
func (c *Cluster) requestListing(ctx context.Context, broker int32, req kmsg.Request, maxVersion int16) (kmsg.Response, error) {
	resp, err := c.Request(ctx, broker, req, maxVersion)
	if isUnsupported(err) {
		return nil, ErrCannotList
	}
	return resp, err
}

// listingError returns the error of a code in the response to a listing that needs a right, or nil.
func listingError(code int16, right string) error {
	switch {
	case isDenial(code):
		return denied(right)
	case code == kerr.UnsupportedVersion.Code:
		return ErrCannotList
	}
	return kerr.ErrorForCode(code)
}

// Guards returns the guards of the source. They are empty for Kafka and for releases up to 0.6. It needs Describe on the cluster.
func (c *Cluster) Guards(ctx context.Context) (guards accessstate.Guards, _ error) {
	if err := c.checkMayListUsers(ctx); err != nil {
		return guards, err
	}
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	req.UnknownTags.Set(extension.GuardsTag, nil)
	r, err := c.requestListing(ctx, AnyBroker, req, 0)
	if err != nil {
		return guards, err
	}
	resp := r.(*kmsg.DescribeUserSCRAMCredentialsResponse)
	if err := listingError(resp.ErrorCode, describeClusterRight); err != nil {
		return guards, err
	}
	value, found := extension.Find(&resp.UnknownTags, extension.GuardsTag)
	if !found {
		return guards, nil
	}
	err = json.Unmarshal(value, &guards)
	return guards, err
}

// usersTimeout limits ScramUsers.
const usersTimeout = 5 * time.Second

// ScramUsers returns the mechanisms of each user that has SCRAM credentials.
func (c *Cluster) ScramUsers(ctx context.Context) (mechanisms map[string][]int8, _ error) {
	ctx, cancel := context.WithTimeout(ctx, usersTimeout)
	defer cancel()
	if err := c.checkMayListUsers(ctx); err != nil {
		return nil, err
	}
	r, err := c.requestListing(ctx, AnyBroker, kmsg.NewPtrDescribeUserSCRAMCredentialsRequest(), 0)
	if err != nil {
		return nil, err
	}
	resp := r.(*kmsg.DescribeUserSCRAMCredentialsResponse)
	if err := listingError(resp.ErrorCode, describeClusterRight); err != nil {
		return nil, err
	}
	mechanisms = map[string][]int8{}
	for _, result := range resp.Results {
		if err := listingError(result.ErrorCode, describeClusterRight); err != nil {
			return nil, fmt.Errorf("user %.200q: %w", result.User, err)
		}
		mechanisms[result.User] = nil
		for _, credential := range result.CredentialInfos {
			mechanisms[result.User] = append(mechanisms[result.User], credential.Mechanism)
		}
	}
	return mechanisms, nil
}

// checkMayListUsers returns ErrDenied or nil. Kafka does not respond to an unauthorized request for all users. DescribeAcls
// needs the same right, and does respond.
func (c *Cluster) checkMayListUsers(ctx context.Context) error {
	if _, err := c.describeACLs(ctx, AnyBroker, kmsg.ACLResourceTypeCluster); errors.Is(err, ErrDenied) {
		return err
	}
	return nil
}
