package acls

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// A resource is a resource pattern, or a filter for patterns.
type resource struct {
	kind    kmsg.ACLResourceType
	name    string
	pattern kmsg.ACLResourcePatternType
}

func (r resource) String() string {
	return fmt.Sprintf("ResourcePattern(resourceType=%s, name=%s, patternType=%s)", r.kind, r.name, r.pattern)
}

func (r resource) compare(s resource) int {
	return cmp.Or(cmp.Compare(r.kind, s.kind), cmp.Compare(r.name, s.name), cmp.Compare(r.pattern, s.pattern))
}

type entry struct {
	principal, host string
	operation       kmsg.ACLOperation
	permission      kmsg.ACLPermissionType
}

func (e entry) String() string {
	return fmt.Sprintf("(principal=%s, host=%s, operation=%s, permissionType=%s)", e.principal, e.host, operationName(e.operation), e.permission)
}

func (e entry) compare(f entry) int {
	return cmp.Or(cmp.Compare(e.principal, f.principal), cmp.Compare(e.host, f.host), cmp.Compare(e.operation, f.operation),
		cmp.Compare(e.permission, f.permission))
}

// bindings has the entries of each resource, in any order and possibly repeated.
type bindings map[resource][]entry

func (b bindings) resources() []resource { return slices.SortedFunc(maps.Keys(b), resource.compare) }

// entries returns the distinct entries of a resource, sorted.
func (b bindings) entries(r resource) []entry {
	return slices.Compact(slices.SortedFunc(slices.Values(b[r]), entry.compare))
}

// lines formats entries as Kafka does in all its messages.
func lines(entries []entry) string { return "\t" + tool.Join(entries, "\n\t") }

// twoPhaseCommit is missing from kmsg.
const twoPhaseCommit kmsg.ACLOperation = 15

func operationName(op kmsg.ACLOperation) string {
	if op == twoPhaseCommit {
		return "TWO_PHASE_COMMIT"
	}
	return op.String()
}

// parseOperation returns ACLOperationUnknown for a name that is not an operation.
func parseOperation(name string) kmsg.ACLOperation {
	for op := kmsg.ACLOperationAll; op <= twoPhaseCommit; op++ {
		if strings.EqualFold(strings.TrimSpace(name), strings.ReplaceAll(operationName(op), "_", "")) {
			return op
		}
	}
	return kmsg.ACLOperationUnknown
}

func supportedOperations(kind kmsg.ACLResourceType) []string {
	names := "DESCRIBE"
	switch kind {
	case kmsg.ACLResourceTypeTopic:
		names = "READ WRITE CREATE DELETE ALTER DESCRIBE DESCRIBE_CONFIGS ALTER_CONFIGS"
	case kmsg.ACLResourceTypeGroup:
		names = "READ DELETE DESCRIBE DESCRIBE_CONFIGS ALTER_CONFIGS"
	case kmsg.ACLResourceTypeCluster:
		names = "CREATE ALTER DESCRIBE CLUSTER_ACTION DESCRIBE_CONFIGS ALTER_CONFIGS IDEMPOTENT_WRITE"
	case kmsg.ACLResourceTypeTransactionalId:
		names = "WRITE DESCRIBE TWO_PHASE_COMMIT"
	case kmsg.ACLResourceTypeUser:
		names = "CREATE_TOKENS DESCRIBE_TOKENS"
	}
	return strings.Fields(names + " ALL")
}

func (o *options) pattern() (kmsg.ACLResourcePatternType, error) {
	for t := kmsg.ACLResourcePatternTypeAny; t <= kmsg.ACLResourcePatternTypePrefixed; t++ {
		if strings.EqualFold(o.patternType.Value(), t.String()) {
			return t, nil
		}
	}
	const class = "joptsimple.ValueConversionException"
	return 0, &tool.Exception{
		Class:   "joptsimple.OptionArgumentConversionException",
		Message: fmt.Sprintf("Cannot parse argument '%s' of option resource-pattern-type", o.patternType.Value()),
		Cause:   tool.Throw(class, "Value [%s] is not one of [ANY|MATCH|LITERAL|PREFIXED]", o.patternType.Value()),
	}
}

func clusterResource() resource {
	return resource{kmsg.ACLResourceTypeCluster, "kafka-cluster", kmsg.ACLResourcePatternTypeLiteral}
}

// resources returns the resources that the command line names.
func (o *options) resources() (list []resource, _ error) {
	pattern, err := o.pattern()
	if err != nil {
		return nil, err
	}
	add := func(kind kmsg.ACLResourceType, option *jopt.Option) {
		for _, name := range option.Values() {
			if kind != kmsg.ACLResourceTypeTransactionalId {
				name = strings.TrimSpace(name)
			}
			list = append(list, resource{kind, name, pattern})
		}
	}
	add(kmsg.ACLResourceTypeTopic, o.topic)
	add(kmsg.ACLResourceTypeGroup, o.group)
	add(kmsg.ACLResourceTypeTransactionalId, o.transactionalID)
	add(kmsg.ACLResourceTypeDelegationToken, o.token)
	add(kmsg.ACLResourceTypeUser, o.user)
	if o.cluster.Has() && pattern == kmsg.ACLResourcePatternTypeLiteral {
		list = append(list, clusterResource())
	}
	return list, nil
}

func principals(option *jopt.Option) (list []string, _ error) {
	for _, p := range option.Values() {
		if p = strings.TrimSpace(p); !strings.Contains(p, ":") {
			return nil, tool.IllegalArgument("expected a string in format principalType:principalName but got %s", p)
		}
		if !slices.Contains(list, p) {
			list = append(list, p)
		}
	}
	return list, nil
}

// requested returns the bindings that --add or --remove is about. Without a principal, the resources have no entries.
func (o *options) requested() (bindings, error) {
	allowed, err := principals(o.allowPrincipal)
	if err != nil {
		return nil, err
	}
	denied, err := principals(o.denyPrincipal)
	if err != nil {
		return nil, err
	}
	resources, err := o.resources()
	if err != nil {
		return nil, err
	}
	if len(resources) == 0 {
		return nil, jopt.UsageError("You must provide at least one resource: --topic <topic> or --cluster or --group <group> or --delegation-token <Delegation Token ID>")
	}
	if o.idempotent.Has() {
		resources = append(resources, clusterResource())
	}
	b := bindings{}
	for _, r := range resources {
		for _, op := range o.operations(r.kind) {
			entries := slices.Concat(
				combine(allowed, o.allowHost.Values(), op, kmsg.ACLPermissionTypeAllow),
				combine(denied, o.denyHost.Values(), op, kmsg.ACLPermissionTypeDeny))
			if supported := supportedOperations(r.kind); len(entries) > 0 && !slices.Contains(supported, operationName(op)) {
				return nil, jopt.UsageError(fmt.Sprintf("ResourceType %s only supports operations %s", r.kind, tool.List(supported)))
			}
			b[r] = append(b[r], entries...)
		}
	}
	return b, nil
}

// operations returns what --operation, or else --producer and --consumer, mean for a type of resource.
func (o *options) operations(kind kmsg.ACLResourceType) (list []kmsg.ACLOperation) {
	add := func(role *jopt.Option, of kmsg.ACLResourceType, operations ...kmsg.ACLOperation) {
		if role.Has() && kind == of {
			list = append(list, operations...)
		}
	}
	add(o.producer, kmsg.ACLResourceTypeTopic, kmsg.ACLOperationWrite, kmsg.ACLOperationDescribe, kmsg.ACLOperationCreate)
	add(o.producer, kmsg.ACLResourceTypeTransactionalId, kmsg.ACLOperationWrite, kmsg.ACLOperationDescribe)
	add(o.idempotent, kmsg.ACLResourceTypeCluster, kmsg.ACLOperationIdempotentWrite)
	add(o.consumer, kmsg.ACLResourceTypeTopic, kmsg.ACLOperationRead, kmsg.ACLOperationDescribe)
	add(o.consumer, kmsg.ACLResourceTypeGroup, kmsg.ACLOperationRead)
	if !o.producer.Has() && !o.consumer.Has() {
		for _, name := range o.operation.Values() {
			list = append(list, parseOperation(name))
		}
	}
	return list
}

func combine(principals, hosts []string, op kmsg.ACLOperation, permission kmsg.ACLPermissionType) (entries []entry) {
	for _, principal := range principals {
		for _, host := range hosts {
			entries = append(entries, entry{principal, strings.TrimSpace(host), op, permission})
		}
	}
	return entries
}
