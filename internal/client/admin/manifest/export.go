package manifest

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/lazy"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// Exported is a cluster's state in the form of a manifest. A section that was not exported is nil.
type Exported struct {
	Topics *map[string]ExportedTopic `json:"topics,omitempty" yaml:"topics,omitempty"`
	Users  *map[string]ExportedUser  `json:"users,omitempty" yaml:"users,omitempty"`
	ACLs   *[]ExportedACL            `json:"acls,omitempty" yaml:"acls,omitempty"`
	Quotas *[]ExportedQuota          `json:"quotas,omitempty" yaml:"quotas,omitempty"`

	Omitted []string `json:"-" yaml:"-"` // what a manifest cannot express, or ACLs hide
}

// An ExportedTopic has the configs that are set on the topic itself.
type ExportedTopic struct {
	Partitions int               `json:"partitions" yaml:"partitions"`
	Replicas   int               `json:"replicas" yaml:"replicas"`
	Configs    map[string]string `json:"configs,omitempty" yaml:"configs,omitempty"`
}

// An ExportedUser has no password, because a cluster does not reveal it.
type ExportedUser struct {
	Mechanisms []string `json:"mechanisms" yaml:"mechanisms,flow"`
	Iterations int32    `json:"iterations,omitempty" yaml:"iterations,omitempty"` // 0 if its credentials differ in that
}

// An ExportedACL has the arguments of gregor acls add.
type ExportedACL struct {
	User       string   `json:"user" yaml:"user"`
	Operations []string `json:"operations" yaml:"operations,flow"`
	Resource   string   `json:"resource" yaml:"resource"`
	Host       string   `json:"host,omitempty" yaml:"host,omitempty"`
	Deny       bool     `json:"deny,omitempty" yaml:"deny,omitempty"`
}

// An ExportedQuota has the limits of one entity.
type ExportedQuota struct {
	User     *string           `json:"user,omitempty" yaml:"user,omitempty"`
	ClientID *string           `json:"clientId,omitempty" yaml:"clientId,omitempty"`
	IP       *string           `json:"ip,omitempty" yaml:"ip,omitempty"`
	Limits   map[string]string `json:"limits" yaml:"limits"`
}

// Export reads sections from a cluster.
func Export(ctx context.Context, client *admin.Client, sections []Kind) (*Exported, error) {
	e := new(Exported)
	read := map[Kind]func(context.Context, *admin.Client) error{Topics: e.readTopics, Users: e.readUsers, ACLs: e.readACLs, Quotas: e.readQuotas}
	for _, kind := range Sections() {
		if !slices.Contains(sections, kind) {
			continue
		}
		if err := read[kind](ctx, client); err != nil {
			return nil, fmt.Errorf("%s: %w", kind, err)
		}
	}
	return e, nil
}

// Text returns the manifest.
func (e *Exported) Text() string {
	var text strings.Builder
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	if err := encoder.Encode(e); err != nil {
		panic("BUG: a manifest cannot be encoded: " + err.Error())
	}
	return text.String()
}

func (e *Exported) readTopics(ctx context.Context, client *admin.Client) error {
	outlines, err := client.OutlineAllTopics(ctx)
	if err != nil {
		return err
	}
	if err := client.CheckTopicVisibility(ctx); err != nil {
		e.Omitted = append(e.Omitted, "any hidden topics; "+err.Error())
	}
	topics := map[string]ExportedTopic{}
	for _, t := range outlines {
		if isManaged(t.Name) && topic.IsRegular(t.Name) {
			topics[t.Name] = ExportedTopic{t.Partitions, t.ReplicationFactor, map[string]string{}}
		}
	}
	names := slices.Sorted(maps.Keys(topics))
	overrides, err := client.TopicOverrides(ctx, names...)
	for _, name := range names {
		for key, value := range overrides[name] {
			if value == nil {
				e.Omitted = append(e.Omitted, fmt.Sprintf("the config %s of topic %s, because the broker hides its value", key, name))
			} else {
				topics[name].Configs[key] = *value
			}
		}
	}
	e.Topics = &topics
	return err
}

func (e *Exported) readUsers(ctx context.Context, client *admin.Client) error {
	credentials, err := client.ListUsers(ctx)
	users := map[string]ExportedUser{}
	for _, c := range credentials {
		u := users[c.User]
		if u.Mechanisms == nil {
			u.Iterations = c.Iterations
		} else if u.Iterations != c.Iterations {
			u.Iterations = 0
		}
		u.Mechanisms = append(u.Mechanisms, c.Mechanism)
		slices.Sort(u.Mechanisms)
		users[c.User] = u
	}
	e.Users = &users
	return err
}

func (e *Exported) readACLs(ctx context.Context, client *admin.Client) error {
	all, err := client.ListACLs(ctx)
	if admin.NoAuthorizer(err) {
		return nil
	}
	list, index := []ExportedACL{}, map[acl.Binding]int{}
	for _, a := range all {
		item, expressible := exportACL(a.Binding)
		withoutOperation := a.Binding
		withoutOperation.Operation = 0
		switch i, seen := index[withoutOperation]; {
		case !expressible:
			e.Omitted = append(e.Omitted, fmt.Sprintf("the ACL %v, because a manifest would read it as another one", a.Binding))
		case seen:
			list[i].Operations = append(list[i].Operations, item.Operations...)
		default:
			index[withoutOperation], list = len(list), append(list, item)
		}
	}
	e.ACLs = &list
	return err
}

var wordBoundary = lazy.Regexp(`([a-z])([A-Z])`)

// exportACL returns the item for a binding, and whether it stands for exactly that binding. It does not for a literal name
// that ends in *, for example.
func exportACL(b acl.Binding) (item ExportedACL, expressible bool) {
	word := func(w fmt.Stringer) string {
		return strings.ToLower(wordBoundary().ReplaceAllString(w.String(), "$1-$2"))
	}
	item = ExportedACL{User: string(b.Principal), Operations: []string{word(b.Operation)}, Resource: word(b.Type), Deny: b.Permission == acl.Deny}
	if b.Type != acl.Cluster {
		item.Resource += ":" + b.Name
	}
	if b.Kind == acl.Prefixed {
		item.Resource += acl.Wildcard
	}
	if b.Host != acl.Wildcard {
		item.Host = b.Host
	}
	parsed, err := item.bindings()
	return item, err == nil && slices.Equal(parsed, []acl.Binding{b})
}

func (e *Exported) readQuotas(ctx context.Context, client *admin.Client) error {
	all, err := client.ListQuotas(ctx, nil)
	list, index := []ExportedQuota{}, map[string]int{}
	for _, q := range all {
		if !isExpressible(q) {
			e.Omitted = append(e.Omitted, fmt.Sprintf("the quota %s of %v, because a manifest would read it as another one", q.Key, entityOf(q)))
			continue
		}
		id := entityID(entityOf(q))
		if _, seen := index[id]; !seen {
			name := func(kind string) *string {
				if name, ok := q.Entity[kind]; !ok || name != nil {
					return name
				}
				return new(admin.DefaultEntity)
			}
			index[id], list = len(list), append(list, ExportedQuota{name("user"), name("client-id"), name("ip"), map[string]string{}})
		}
		list[index[id]].Limits[q.Key] = q.Text()
	}
	e.Quotas = &list
	return err
}

// isExpressible reports whether a manifest can name the entity of a quota. It cannot tell the name * from the default.
func isExpressible(q admin.Quota) bool {
	entity := entityOf(q)
	return len(entity) == len(q.Entity) &&
		!slices.ContainsFunc(entity, func(part admin.QuotaEntityPart) bool { return part.Name != nil && *part.Name == admin.DefaultEntity })
}
