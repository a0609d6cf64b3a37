package archive

import (
	"context"
	"slices"
	"time"
)

// A Description has the contents of one backup.
type Description struct {
	Entry
	Scope    *Scope             `json:"scope,omitempty"` // nil if an earlier release has taken the backup
	Contents []TopicDescription `json:"contents"`
	GroupIDs []string           `json:"groupIds"`
	Unread   []Gap              `json:"unread"`
}

// A TopicDescription has the totals of a topic in a backup.
type TopicDescription struct {
	Name       string `json:"name"`
	ID         string `json:"id,omitempty"`
	Partitions int    `json:"partitions"`
	Offsets    int64  `json:"offsets"` // the sum over all partitions of End minus Start
	Bytes      int64  `json:"bytes"`

	// The range of the batches' timestamps in the topic's objects. Both are zero if no batch has one.
	Oldest time.Time `json:"oldest,omitzero"`
	Newest time.Time `json:"newest,omitzero"`
}

// Describe returns the contents of a backup, or of the one that a restore would choose if id is empty. It reads no data object.
func (r *Repository) Describe(ctx context.Context, id string) (*Description, error) {
	c, err := r.choose(ctx, Selection{Backup: id})
	if err != nil {
		return nil, err
	}
	m, err := r.Load(ctx, c.backup.ID)
	if err != nil {
		return nil, err
	}
	d := &Description{Entry: *c.backup, Scope: m.Scope, Contents: []TopicDescription{}, GroupIDs: []string{}, Unread: append([]Gap{}, m.Gaps...)}
	d.Warnings = slices.Concat(d.Warnings, c.warnings, m.Notes)
	for _, t := range m.Topics {
		d.Contents = append(d.Contents, t.description())
	}
	for _, g := range m.Groups {
		d.GroupIDs = append(d.GroupIDs, g.ID)
	}
	return d, nil
}

func (t *Topic) description() TopicDescription {
	const timestampMax = 253402300799999 // the end of the year 9999, after which a time has no JSON form
	d := TopicDescription{Name: t.Name, ID: t.ID, Partitions: len(t.Partitions)}
	oldest, newest := int64(timestampMax), int64(-1)
	for _, p := range t.Partitions {
		d.Offsets, d.Bytes = d.Offsets+p.End-p.Start, d.Bytes+p.Bytes()
		for _, o := range p.Needed() {
			if o.MinTimestamp >= 0 {
				oldest, newest = min(oldest, o.MinTimestamp), max(newest, o.MaxTimestamp)
			}
		}
	}
	if newest >= 0 {
		d.Oldest, d.Newest = time.UnixMilli(oldest).UTC(), time.UnixMilli(min(newest, timestampMax)).UTC()
	}
	return d
}
