package schemas

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"

	"github.com/gregor-kafka/gregor/internal/registry/store"
)

const (
	importMode  = "IMPORT"
	levelMember = "compatibility"
)

var (
	errStale  = errors.New("the target cannot confirm that it has all recent changes")
	errHidden = errors.New("the source has subjects that this user may not read, so a copy would be incomplete; use one with the Describe permission on all topics")
)

// A Copy is the plan to give a target registry all that a source has, with the same IDs and version numbers. It removes nothing
// from the target, and a new plan continues an interrupted one.
type Copy struct {
	Subjects  int      `json:"subjects"`  // in the source
	Present   int      `json:"present"`   // versions that the target has already
	Versions  int      `json:"versions"`  // to import
	Deletions int      `json:"deletions"` // versions to soft-delete, as in the source
	Settings  int      `json:"settings"`  // configs and modes to set
	Reserved  []int32  `json:"reserved"`  // permanently deleted IDs of the source that the target must skip
	Conflicts []string `json:"conflicts"` // with any, the plan cannot be applied

	// Stale means that the source may lack recent changes, as after a loss. It then replaces no setting, and reserves no ID.
	Stale bool `json:"stale"`

	restoreLost        bool
	source, target     *inventory
	imports, deletions []*Schema
	reservations       []*Schema
	firstSinceLoss     map[string]int32 // see inventory.firstSinceLoss
	configs            []string         // scopes
	touched            map[string]bool  // subjects whose mode is set to IMPORT, and then to that of the source
}

// PlanCopy reads both registries, and changes neither. restoreLost confirms that the source has the schemas that the target
// has lost, under their IDs. The target then keeps the settings that it has.
func PlanCopy(ctx context.Context, from, to *Client, restoreLost bool) (_ *Copy, err error) {
	p := &Copy{restoreLost: restoreLost, touched: map[string]bool{}, Reserved: []int32{}, Conflicts: []string{}}
	from, to = from.withoutAliases(), to.withoutAliases()
	if p.source, err = from.inventory(ctx, nil); err != nil {
		return nil, fmt.Errorf("the source: %w", err)
	}
	if p.source.incomplete {
		return nil, errHidden
	}
	if p.target, err = to.inventory(ctx, p.source.scopes()); err != nil {
		return nil, fmt.Errorf("the target: %w", err)
	}
	if to.Stale() {
		return nil, UnavailableError{errStale}
	}
	p.Stale, p.firstSinceLoss = from.Stale(), p.target.firstSinceLoss()
	for _, s := range p.source.inReferenceOrder() {
		p.planVersion(ctx, s)
	}
	slices.Reverse(p.deletions) // a version cannot be deleted while another refers to it
	err = p.inheritDefaultLevel(ctx)
	if err != nil {
		return nil, fmt.Errorf("read the level of a context: %w", err)
	}
	p.planSettings()
	if !p.Stale { // another broker of the source may still have the schemas of these IDs
		p.planReservations()
	}
	p.Subjects, p.Versions, p.Deletions = len(p.source.subjects), len(p.imports), len(p.deletions)
	return p, ctx.Err()
}

func (p *Copy) planVersion(ctx context.Context, s *Schema) {
	present, holder := p.target.versions[s.versionKey()], p.target.ids[s.idKey()]
	switch {
	case present != nil && present.ID != s.ID && (!p.restoreLost || p.source.isReferenced(s) && !sameSchema(ctx, p.source.client, p.target.client, s, present)):
		p.conflictf("version %d of subject %q has the ID %d in the source, but %d in the target; "+
			"if no record has the latter, delete that version permanently in the target", s.Version, s.Subject, s.ID, present.ID)
		return
	case holder != nil && !sameSchema(ctx, p.source.client, p.target.client, s, holder):
		p.conflictf("the ID %d of subject %q means another schema in the target, where subject %q has it", s.ID, s.Subject, holder.Subject)
		return
	case present != nil && present.ID != s.ID:
		if holder == nil {
			p.planRenumbered(s)
		}
		p.resumeDeletion(s)
		return
	case holder == nil && s.ID <= p.target.lostUpTo && !p.restoreLost:
		p.conflictf("the target may have lost a schema with the ID %d; if it is that of subject %q, add --restore-lost", s.ID, s.Subject)
		return
	case present != nil:
		p.Present++
		p.resumeDeletion(s)
	default:
		p.imports, p.touched[s.Subject] = append(p.imports, s), true
	}
	if s.Deleted && (present == nil || !present.Deleted) || present == nil && p.wouldDisplaceNewer(s) {
		p.deletions, p.touched[s.Subject] = append(p.deletions, s), true
	}
}

// wouldDisplaceNewer reports whether a restored version would come after a live one that a client has registered since the loss,
// and can be soft-deleted instead.
func (p *Copy) wouldDisplaceNewer(s *Schema) bool {
	first, registered := p.firstSinceLoss[s.Subject]
	return p.restoreLost && s.ID <= p.target.lostUpTo && registered && first < s.Version && !p.source.isReferenced(s)
}

// resumeDeletion soft-deletes the version of s that an interrupted restore has imported behind a client's newer one.
func (p *Copy) resumeDeletion(s *Schema) {
	if !p.restoreLost || p.target.modes[s.Subject] != importMode {
		return
	}
	for _, t := range p.target.versionsOf(s.Subject) {
		alreadyPlanned := s.Deleted && t.Version == s.Version
		if t.ID == s.ID && !t.Deleted && !alreadyPlanned && p.wouldDisplaceNewer(t) {
			p.deletions, p.touched[s.Subject] = append(p.deletions, t), true
		}
	}
}

// planRenumbered restores the ID of a lost version whose number a client has used again. It becomes a soft-deleted version with
// a free number, so that the subject's latest version stays the same.
func (p *Copy) planRenumbered(s *Schema) {
	moved := *s
	for _, versions := range []map[versionKey]*Schema{p.source.versions, p.target.versions} {
		for key := range versions {
			if key.subject == s.Subject {
				moved.Version = max(moved.Version, key.version+1)
			}
		}
	}
	p.target.versions[moved.versionKey()] = &moved
	p.imports, p.deletions, p.touched[s.Subject] = append(p.imports, &moved), append(p.deletions, &moved), true
}

func (p *Copy) conflictf(format string, args ...any) {
	p.Conflicts = append(p.Conflicts, fmt.Sprintf(format, args...))
}

// sameSchema compares a schema of the source with one of the target, which may have stored it in another layout.
func sameSchema(ctx context.Context, source, target *Client, s, held *Schema) bool {
	if s.Type != held.Type || !slices.Equal(s.QualifiedReferences(), held.QualifiedReferences()) {
		return false
	}
	if s.Text == held.Text {
		return true
	}
	a, errA := source.Compile(ctx, s)
	b, errB := target.Compile(ctx, held)
	return errA == nil && errB == nil && a.Canonical(true) == b.Canonical(true)
}

// inheritDefaultLevel gives the contexts of the source their inherited config as their own, if the target would apply another level.
// The default level is part of a server's configuration, and the config of "" covers only the default context.
func (p *Copy) inheritDefaultLevel(ctx context.Context) error {
	for name := range p.source.highest {
		scope := store.Join(name, "")
		if p.Stale || p.source.configs[scope][levelMember] != nil || p.source.configs[store.GlobalScope][levelMember] != nil {
			continue
		}
		config, errSource := p.source.client.effective(ctx, "config", scope)
		held, errTarget := p.target.client.effective(ctx, "config", scope)
		if err := cmp.Or(errSource, errTarget); err != nil {
			return err
		}
		if !reflect.DeepEqual(config[levelMember], held[levelMember]) {
			p.source.configs[scope] = config
		}
	}
	return nil
}

func (p *Copy) planSettings() {
	if p.Stale || p.restoreLost {
		p.keepSettingsOfTarget()
	}
	for _, scope := range p.source.scopes() {
		_, name := store.Split(scope)
		for key, value := range p.source.configs[scope] {
			if !reflect.DeepEqual(p.target.configs[scope][key], value) {
				p.configs = append(p.configs, scope)
				p.Settings++
				if name != "" {
					p.touched[scope] = true // it may be read-only
				}
				break
			}
		}
		if p.source.modes[scope] != p.target.modes[scope] {
			p.touched[scope] = true
			p.Settings++
		}
	}
}

// keepSettingsOfTarget leaves the source only the settings of the scopes for which the target has none.
func (p *Copy) keepSettingsOfTarget() {
	maps.DeleteFunc(p.source.configs, func(scope string, _ map[string]any) bool { return p.target.storesConfig(scope) })
	maps.DeleteFunc(p.source.modes, func(_, mode string) bool { return mode == importMode })
	for scope, mode := range p.target.modes {
		if mode != "" && mode != importMode {
			p.source.modes[scope] = mode
		}
	}
}

// reservationSubject holds a placeholder for a moment. A registry gives out IDs above all that it has ever had.
const reservationSubject = "gregor-reserved-id"

// planReservations keeps the target from giving out IDs that the source has deleted permanently, because records may have them.
func (p *Copy) planReservations() {
	for _, name := range slices.Sorted(maps.Keys(p.source.highest)) {
		id := p.source.highest[name]
		leftOver := p.target.ids[idKey{name, id}]
		subject := store.Join(name, reservationSubject)
		if p.source.ids[idKey{name, id}] == nil && (id > max(p.target.highest[name], p.target.lostUpTo) || leftOver != nil && leftOver.Subject == subject) {
			p.Reserved = append(p.Reserved, id)
			p.reservations = append(p.reservations, &Schema{Subject: subject, ID: id, Text: store.Placeholder(id).Text})
		}
	}
}

// IsEmpty reports whether the target has everything.
func (p *Copy) IsEmpty() bool {
	return len(p.touched)+len(p.configs)+len(p.reservations)+len(p.Conflicts) == 0
}

// Apply makes the changes. It calls progress with the number of versions that have been imported.
func (p *Copy) Apply(ctx context.Context, progress func(imported int)) error {
	if len(p.Conflicts) > 0 {
		return errors.New("the registries conflict; nothing was changed")
	}
	err := p.apply(ctx, progress)
	if StatusOf(err)/100 == 4 && p.resetModes(ctx) == nil {
		return fmt.Errorf("%w\nthe target has refused this, so the copy is incomplete; what was copied before it remains", err)
	}
	if err != nil {
		return fmt.Errorf("%w\nthe copy is incomplete, and subjects of the target may be in the mode IMPORT; run the command again to continue", err)
	}
	return nil
}

// resetModes gives the subjects the modes that they had in the target.
func (p *Copy) resetModes(ctx context.Context) error {
	for subject := range p.touched {
		if err := p.target.client.setMode(ctx, subject, p.target.modes[subject]); err != nil {
			return err
		}
	}
	return nil
}

func (p *Copy) apply(ctx context.Context, progress func(int)) error {
	to, touched := p.target.client, slices.Sorted(maps.Keys(p.touched))
	for _, s := range p.reservations { // first, so that other clients of the target get higher IDs
		if err := to.reserve(ctx, s); err != nil {
			return fmt.Errorf("reserve the ID %d: %w", s.ID, err)
		}
	}
	for _, subject := range touched {
		if err := to.setMode(ctx, subject, importMode); err != nil {
			return fmt.Errorf("set the mode of subject %q: %w", subject, err)
		}
	}
	for i, s := range p.imports {
		if err := to.importVersion(ctx, s, p.restoreLost); err != nil {
			return fmt.Errorf("import version %d of subject %q: %w", s.Version, s.Subject, err)
		}
		progress(i + 1)
	}
	for _, s := range p.deletions {
		if err := to.deleteVersion(ctx, s.Subject, s.Version, false); err != nil {
			return fmt.Errorf("soft-delete version %d of subject %q: %w", s.Version, s.Subject, err)
		}
	}
	for _, scope := range p.configs {
		if err := to.setConfig(ctx, scope, p.source.configs[scope]); err != nil {
			return fmt.Errorf("set the config of %q: %w", scope, err)
		}
	}
	for _, subject := range touched {
		if err := to.setMode(ctx, subject, p.source.modes[subject]); err != nil {
			return fmt.Errorf("set the mode of subject %q: %w", subject, err)
		}
	}
	return nil
}

func (c *Client) importVersion(ctx context.Context, s *Schema, restoreLost bool) error {
	body := s.content()
	body.ID, body.Version, body.GUID = s.ID, s.Version, s.GUID
	got, err := call[Schema](ctx, c, http.MethodPost, at("subjects", s.Subject, "versions").flag("restoreLost", restoreLost), body)
	if err == nil && got.ID != s.ID {
		return fmt.Errorf("the target gave it the ID %d instead of %d", got.ID, s.ID)
	}
	return err
}

func (c *Client) reserve(ctx context.Context, placeholder *Schema) error {
	if err := c.setMode(ctx, placeholder.Subject, importMode); err != nil {
		return err
	}
	if err := c.importVersion(ctx, placeholder, false); err != nil {
		return err
	}
	for _, permanent := range []bool{false, true} {
		if err := c.deleteSubject(ctx, placeholder.Subject, permanent); err != nil {
			return err
		}
	}
	return c.setMode(ctx, placeholder.Subject, "")
}
