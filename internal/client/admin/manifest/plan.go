package manifest

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// Options say how far a plan goes.
type Options struct {
	Prune         []Kind // delete what the file does not list; ignored for a section that the file lacks
	KeepPasswords bool   // set a password only for a credential that is new or changes

	// KeepChangedPasswords makes it only a warning if a user has another password than the file says.
	KeepChangedPasswords bool

	// KeepPartitions makes it only a warning if a topic has more partitions than the file says.
	KeepPartitions bool

	// StartupOf is the node whose startup applies the file, or nil. A startup adds no user or Allow ACL that was removed.
	// It is applied.NoNode for a command that runs unattended, like a startup.
	StartupOf *int32
}

// An Action is what happens to a resource.
type Action string

// The actions.
const (
	Create Action = "create"
	Alter  Action = "alter"
	Delete Action = "delete"
)

// A Change is one line of a plan.
type Change struct {
	Action Action `json:"action"`
	Kind   Kind   `json:"kind"`
	Name   string `json:"name"`
	Detail string `json:"detail,omitempty"`
	Done   bool   `json:"done"`
}

// A Plan lists the changes that make a cluster match a file.
type Plan struct {
	Changes  []*Change    `json:"changes"`  // in the order in which they are made
	Unlisted map[Kind]int `json:"unlisted"` // how much the cluster has besides the file's items, and keeps
	Warnings []string     `json:"warnings,omitempty"`

	Forecast *admin.Forecast `json:"forecast,omitempty"` // nil unless the changes of configs make topics keep less

	steps  []step
	moves  bool
	finish func(context.Context) error // runs after the steps, even if one has failed; may be nil
}

// A step makes some changes of a plan.
type step struct {
	changes []*Change
	run     func(context.Context, admin.ReassignOptions) error
}

// A planner builds a plan. Its methods record the mistakes of the file, and return the other errors.
type planner struct {
	mistakes
	client     *admin.Client
	manifest   *File
	options    Options
	plan       *Plan
	configs    []*admin.ConfigPlan
	deletions  []step // come last, so that a failure deletes nothing
	ownRemoval []step // removes the client's own credential; comes after them, because it ends the client's sessions

	applied map[string]bool // the items that startups have applied; nil unless this is one
	grants  []grant
	clients *admin.Usage // nil until usage has loaded it
}

// NewPlan compares a cluster with a file, and has the cluster validate the changes. It reads only the sections that the
// file has, so the user needs no permissions for the others.
func NewPlan(ctx context.Context, client *admin.Client, f *File, o Options) (*Plan, error) {
	p := &planner{file: f.name, client: client, manifest: f, options: o, plan: &Plan{Changes: []*Change{}, Unlisted: map[Kind]int{}}}
	if err := p.readApplied(ctx); err != nil {
		return nil, err
	}
	// Schemas are first, because some are checked only when they are registered.
	// ACLs are last, because they can take away the permission for the other changes.
	for _, section := range []struct {
		kind Kind
		plan func(context.Context) error
	}{{Schemas, p.schemas}, {Topics, p.topics}, {Users, p.users}, {Quotas, p.quotas}, {ACLs, p.acls}} {
		if _, ok := f.sections[section.kind]; !ok {
			continue
		}
		if err := section.plan(ctx); err != nil {
			return nil, fmt.Errorf("%s: %w", section.kind, err)
		}
	}
	if err := p.err(); err != nil {
		return nil, err
	}
	for _, kind := range o.Prune {
		if _, ok := f.sections[kind.section()]; !ok {
			p.plan.Warnings = append(p.plan.Warnings, fmt.Sprintf("%s are not pruned, because the file has no section %s", kind, kind.section()))
		}
	}
	p.plan.Forecast = client.ForecastDeletions(ctx, p.configs...)
	p.planStoreApplied()
	p.plan.steps = slices.Concat(p.plan.steps, p.deletions, p.ownRemoval)
	for _, s := range p.plan.steps {
		p.plan.Changes = append(p.plan.Changes, s.changes...)
	}
	return p.plan, nil
}

func simpleStep(run func(context.Context) error, changes ...*Change) step {
	return step{changes, func(ctx context.Context, _ admin.ReassignOptions) error { return run(ctx) }}
}

// do adds a step.
func (p *planner) do(run func(context.Context) error, changes ...*Change) {
	p.plan.steps = append(p.plan.steps, simpleStep(run, changes...))
}

// prunes reports whether an item that the file does not list is to be deleted, and counts it otherwise.
func (p *planner) prunes(kind Kind) bool {
	if !slices.Contains(p.options.Prune, kind) {
		p.plan.Unlisted[kind]++
		return false
	}
	return true
}

// prune adds a step that deletes one item.
func (p *planner) prune(kind Kind, name, detail string, run func(context.Context) error) {
	p.deletions = append(p.deletions, simpleStep(run, &Change{Action: Delete, Kind: kind, Name: name, Detail: detail}))
}

func (p *planner) usage(ctx context.Context) admin.Usage {
	if p.clients == nil {
		p.clients = new(p.client.LoadUsage(ctx))
	}
	return *p.clients
}

// warnOfUse names the clients of an item that is pruned.
func (p *planner) warnOfUse(by admin.UsedBy) {
	warning := by.Summary + " " + strings.Join(by.Details, "; ")
	if by.Found && !slices.Contains(p.plan.Warnings, warning) { // a user can have two credentials
		p.plan.Warnings = append(p.plan.Warnings, warning)
	}
}

// rejected records err as a mistake on a line of the file if the cluster has rejected the change. If the cluster has not
// answered, it returns err instead.
func (p *planner) rejected(line int, err error) error {
	if admin.Unanswered(err) && !admin.Denied(err) {
		return err
	}
	p.add(line, err)
	return nil
}

// MovesReplicas reports whether Apply waits for replicas to be copied.
func (p *Plan) MovesReplicas() bool { return p.moves }

// Apply makes the changes, and sets their field Done. It stops at the first failure.
func (p *Plan) Apply(ctx context.Context, o admin.ReassignOptions) error {
	err := p.runSteps(ctx, o)
	if p.finish != nil {
		return cmp.Or(err, p.finish(ctx))
	}
	return err
}

func (p *Plan) runSteps(ctx context.Context, o admin.ReassignOptions) error {
	for _, s := range p.steps {
		if err := s.run(ctx, o); err != nil {
			return fmt.Errorf("%w\nthe file is applied only in part; run the command again to continue", err)
		}
		for _, c := range s.changes {
			c.Done = true
		}
	}
	return nil
}

// Text returns the plan as a diff.
func (p *Plan) Text() string { return p.text(func(*Change) bool { return true }) }

// DoneText is like Text, but has only the changes that were made.
func (p *Plan) DoneText() string { return p.text(func(c *Change) bool { return c.Done }) }

func (p *Plan) text(include func(*Change) bool) string {
	var lines []string
	signs := map[Action]string{Create: "+", Alter: "~", Delete: "-"}
	nouns := map[Kind]string{Topics: "topic", Configs: "topic config", Users: "credential", ACLs: "ACL", Quotas: "quota", Schemas: "subject"}
	for _, c := range p.Changes {
		if include(c) {
			lines = append(lines, strings.TrimSuffix(fmt.Sprintf("%s %s %s: %s", signs[c.Action], nouns[c.Kind], c.Name, c.Detail), ": "))
		}
	}
	if len(p.Changes) == 0 {
		lines = append(lines, "the cluster has everything that the file lists")
	}
	var unlisted []string
	for _, kind := range append(Sections(), Configs) {
		if n := p.Unlisted[kind]; n > 0 {
			unlisted = append(unlisted, human.Count(n, nouns[kind]))
		}
	}
	if unlisted != nil {
		lines = append(lines, "kept although not in the file: "+strings.Join(unlisted, ", ")+" (see --prune)")
	}
	for _, warning := range p.Warnings {
		lines = append(lines, "warning: "+warning)
	}
	var text strings.Builder
	for _, line := range lines {
		text.WriteString(human.Printable(line) + "\n")
	}
	return text.String()
}
