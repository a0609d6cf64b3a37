package acls

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// A command is one run of the tool.
type command struct {
	*options
	env     *tool.Env
	client  *tool.Client
	replies *bufio.Reader // standard input, once a question has been asked
}

func (c *command) addACLs(ctx context.Context) error {
	pattern, err := c.pattern()
	if err != nil {
		return err
	}
	if pattern != kmsg.ACLResourcePatternTypeLiteral && pattern != kmsg.ACLResourcePatternTypePrefixed {
		return jopt.UsageError(fmt.Sprintf("A '--resource-pattern-type' value of '%s' is not valid when adding acls.", pattern))
	}
	wanted, err := c.requested()
	if err != nil {
		return err
	}
	for _, r := range wanted.resources() {
		if len(wanted[r]) == 0 {
			return jopt.UsageError("You must specify one of: --allow-principal, --deny-principal when trying to add ACLs.")
		}
		existing := bindings{}
		if err := c.describe(ctx, &r, existing); err != nil {
			return err
		}
		var missing []entry
		for _, e := range wanted.entries(r) {
			if slices.Contains(existing[r], e) {
				c.env.Printf("Acl (pattern=%s, entry=%s) already exists.\n", r, e)
			} else {
				missing = append(missing, e)
			}
		}
		if len(missing) > 0 {
			c.env.Printf("Adding ACLs for resource `%s`: \n %s\n\n", r, lines(missing))
			if err := c.create(ctx, r, missing); err != nil {
				return tool.Execution(err)
			}
		}
	}
	return nil
}

func (c *command) create(ctx context.Context, r resource, entries []entry) error {
	req := kmsg.NewPtrCreateACLsRequest()
	for _, e := range entries {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: r.kind, ResourceName: r.name, ResourcePatternType: r.pattern,
			Principal: e.principal, Host: e.host, Operation: e.operation, PermissionType: e.permission,
		})
	}
	resp, err := req.RequestWith(ctx, c.client.Call("createAcls"))
	if err != nil {
		return err
	}
	for _, result := range resp.Results {
		err = cmp.Or(err, tool.ErrorForCode(result.ErrorCode, result.ErrorMessage))
	}
	return err
}

func (c *command) removeACLs(ctx context.Context) error {
	unwanted, err := c.requested()
	if err != nil {
		return err
	}
	for _, r := range unwanted.resources() {
		entries := unwanted.entries(r)
		question := fmt.Sprintf("Are you sure you want to delete all ACLs for resource filter `%s`? (y/n)", r)
		if len(entries) > 0 {
			question = fmt.Sprintf("Are you sure you want to remove ACLs: \n %s\n from resource filter `%s`? (y/n)", lines(entries), r)
		}
		yes, err := c.confirm(ctx, question)
		if yes {
			err = tool.Execution(c.delete(ctx, r, entries))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// confirm reads the reply from standard input. Kafka reads it from the terminal, and fails without one.
func (c *command) confirm(ctx context.Context, question string) (bool, error) {
	if c.force.Has() {
		return true, nil
	}
	c.env.Println(question)
	if c.replies == nil {
		c.replies = bufio.NewReader(c.env.Stdin)
	}
	reply := make(chan string, 1)
	go func() {
		line, _ := c.replies.ReadSlice('\n')
		reply <- string(line)
	}()
	select {
	case <-ctx.Done():
		return false, ctx.Err()
	case line := <-reply:
		if line == "" {
			return false, tool.Throw("java.io.EOFException", "standard input has no reply; use --force to remove ACLs without confirmation")
		}
		return strings.EqualFold(strings.TrimSpace(line), "y"), nil
	}
}

// delete removes the entries from the resources that r matches, or all their entries if none are given.
func (c *command) delete(ctx context.Context, r resource, entries []entry) error {
	all := kmsg.DeleteACLsRequestFilter{
		ResourceType: r.kind, ResourceName: &r.name, ResourcePatternType: r.pattern,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	req := kmsg.NewPtrDeleteACLsRequest()
	for _, e := range entries {
		one := all
		one.Principal, one.Host, one.Operation, one.PermissionType = &e.principal, &e.host, e.operation, e.permission
		req.Filters = append(req.Filters, one)
	}
	if len(entries) == 0 {
		req.Filters = append(req.Filters, all)
	}
	resp, err := req.RequestWith(ctx, c.client.Call("deleteAcls"))
	if err != nil {
		return err
	}
	for _, result := range resp.Results {
		err = cmp.Or(err, tool.ErrorForCode(result.ErrorCode, result.ErrorMessage))
		for _, match := range result.MatchingACLs {
			err = cmp.Or(err, tool.ErrorForCode(match.ErrorCode, match.ErrorMessage))
		}
	}
	return err
}

func (c *command) listACLs(ctx context.Context) error {
	filters, err := c.resources()
	if err != nil {
		return err
	}
	only, err := principals(c.principal)
	if err != nil {
		return err
	}
	found := bindings{}
	if len(filters) == 0 {
		err = c.describe(ctx, nil, found)
	}
	for i := 0; i < len(filters) && err == nil; i++ {
		err = c.describe(ctx, &filters[i], found)
	}
	if err != nil {
		return err
	}
	out := bufio.NewWriter(c.env.Stdout)
	if len(only) == 0 {
		found.print(out, func(entry) bool { return false })
	}
	for _, principal := range tool.HashOrder(only, principalHash) {
		fmt.Fprintf(out, "ACLs for principal `%s`\n", principal)
		found.print(out, func(e entry) bool { return e.principal != principal })
	}
	return out.Flush()
}

// principalHash is KafkaPrincipal.hashCode.
func principalHash(principal string) int32 {
	kind, name, _ := strings.Cut(principal, ":")
	return 31*tool.StringHash(kind) + tool.StringHash(name)
}

func (b bindings) print(out *bufio.Writer, omit func(entry) bool) {
	for _, r := range b.resources() {
		if entries := slices.DeleteFunc(b.entries(r), omit); len(entries) > 0 {
			fmt.Fprintf(out, "Current ACLs for resource `%s`:\n%s\n\n", r, lines(entries))
		}
	}
}

// describe adds the ACLs of the resources that filter matches to found. A nil filter matches all.
func (c *command) describe(ctx context.Context, filter *resource, found bindings) error {
	req := &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	if filter != nil {
		req.ResourceType, req.ResourceName, req.ResourcePatternType = filter.kind, &filter.name, filter.pattern
	}
	resp, err := req.RequestWith(ctx, c.client.Call("describeAcls"))
	if err != nil {
		return tool.Execution(err)
	}
	for _, described := range resp.Resources {
		r := resource{described.ResourceType, described.ResourceName, described.ResourcePatternType}
		for _, e := range described.ACLs {
			found[r] = append(found[r], entry{e.Principal, e.Host, e.Operation, e.PermissionType})
		}
	}
	return tool.Execution(tool.ErrorForCode(resp.ErrorCode, resp.ErrorMessage))
}
