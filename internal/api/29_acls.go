package api

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

var (
	errACLsDisabled  = errors.New("ACLs are disabled: authorizer.class.name is not set")
	errNoAuthorizer  = errcode.New(kerr.SecurityDisabled, "No Authorizer is configured.")
	errUnknownFilter = errcode.New(kerr.InvalidRequest, "the ACL filter has an unknown resource type, pattern type, operation or permission type")
)

func filterOf(f kmsg.DeleteACLsRequestFilter) acl.Filter {
	return acl.Filter{
		Type: acl.ResourceType(f.ResourceType), Kind: acl.PatternType(f.ResourcePatternType), Name: f.ResourceName, Principal: f.Principal, Host: f.Host,
		Operation: acl.Operation(f.Operation), Permission: acl.Permission(f.PermissionType),
	}
}

func describedACLs(req *kmsg.DescribeACLsRequest) kmsg.DeleteACLsRequestFilter {
	return kmsg.DeleteACLsRequestFilter{
		ResourceType: req.ResourceType, ResourceName: req.ResourceName, ResourcePatternType: req.ResourcePatternType,
		Principal: req.Principal, Host: req.Host, Operation: req.Operation, PermissionType: req.PermissionType,
	}
}

// aclsSelectedMax returns how many ACLs some filters can match.
func (s *Server) aclsSelectedMax(filters ...kmsg.DeleteACLsRequestFilter) int {
	for _, requested := range filters {
		f := filterOf(requested)
		if _, isExact := f.Exact(); !isExact {
			return s.Metadata().NumACLs()
		}
	}
	return min(len(filters), s.Metadata().NumACLs())
}

// describeACLs lists the ACLs that match a filter, grouped by resource pattern.
func (s *Server) describeACLs(_ context.Context, _ *Request, req *kmsg.DescribeACLsRequest) (*kmsg.DescribeACLsResponse, error) {
	resp := kmsg.NewPtrDescribeACLsResponse()
	if s.Authorizer == nil {
		resp.ErrorCode, resp.ErrorMessage = errcode.Of(errNoAuthorizer), new("No Authorizer is configured on the broker")
		return resp, nil
	}
	f := filterOf(describedACLs(req))
	var list []acl.Binding
	for r := range controller.SelectACLs(s.Metadata(), &f) {
		list = append(list, controller.BindingOf(r))
	}
	slices.SortFunc(list, acl.Binding.Compare)
	for i, b := range list {
		m := matchingACL(b)
		if i == 0 || list[i-1].Pattern != b.Pattern {
			resp.Resources = append(resp.Resources, kmsg.DescribeACLsResponseResource{ResourceType: m.ResourceType, ResourceName: b.Name, ResourcePatternType: m.ResourcePatternType})
		}
		last := &resp.Resources[len(resp.Resources)-1]
		last.ACLs = append(last.ACLs, kmsg.DescribeACLsResponseResourceACL{Principal: m.Principal, Host: m.Host, Operation: m.Operation, PermissionType: m.PermissionType})
	}
	return resp, nil
}

func matchingACL(b acl.Binding) kmsg.DeleteACLsResponseResultMatchingACL {
	return kmsg.DeleteACLsResponseResultMatchingACL{
		ResourceType: kmsg.ACLResourceType(b.Type), ResourceName: b.Name, ResourcePatternType: kmsg.ACLResourcePatternType(b.Kind),
		Principal: string(b.Principal), Host: b.Host, Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionType(b.Permission),
	}
}

func (s *Server) createACLs(ctx context.Context, r *Request, req *kmsg.CreateACLsRequest) (*kmsg.CreateACLsResponse, error) {
	var list []acl.Binding
	for _, c := range req.Creations {
		list = append(list, acl.Binding{
			Type: acl.ResourceType(c.ResourceType), Kind: acl.PatternType(c.ResourcePatternType), Name: c.ResourceName,
			Principal: security.Principal(c.Principal), Host: c.Host, Operation: acl.Operation(c.Operation), Permission: acl.Permission(c.PermissionType),
		})
	}
	results, err := []error(nil), errNoAuthorizer
	if s.Authorizer != nil {
		results, err = s.Controller.CreateACLs(ctx, list)
	} else {
		s.logDisabled(r, errACLsDisabled)
	}
	if err != nil {
		results = slices.Repeat([]error{err}, len(list))
	}
	resp := kmsg.NewPtrCreateACLsResponse()
	for _, result := range results {
		resp.Results = append(resp.Results, kmsg.CreateACLsResponseResult{ErrorCode: errcode.Of(result), ErrorMessage: errcode.Message(result)})
	}
	return resp, nil
}

func (s *Server) deleteACLs(ctx context.Context, r *Request, req *kmsg.DeleteACLsRequest) (*kmsg.DeleteACLsResponse, error) {
	var filters []acl.Filter
	for _, f := range req.Filters {
		filters = append(filters, filterOf(f))
	}
	deleted, err := [][]acl.Binding(nil), errNoAuthorizer
	if s.Authorizer != nil {
		deleted, err = s.Controller.DeleteACLs(ctx, filters)
	} else {
		s.logDisabled(r, errACLsDisabled)
	}
	resp := kmsg.NewPtrDeleteACLsResponse()
	for i := range filters {
		result := kmsg.DeleteACLsResponseResult{ErrorCode: errcode.Of(err), ErrorMessage: errcode.Message(err)}
		switch {
		case err != nil:
		case !filters[i].Known() && deleted[i] == nil:
			result.ErrorCode, result.ErrorMessage = errcode.Of(errUnknownFilter), errcode.Message(errUnknownFilter)
		default:
			for _, b := range deleted[i] {
				result.MatchingACLs = append(result.MatchingACLs, matchingACL(b))
			}
		}
		resp.Results = append(resp.Results, result)
	}
	return resp, nil
}
