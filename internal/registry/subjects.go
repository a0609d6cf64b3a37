package registry

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/registry/model"
	"github.com/gregor-kafka/gregor/internal/registry/store"
)

// This file has the routes below /subjects and /compatibility.

func (c *call) listSubjects() ([]byte, error) {
	return list(c, c.Subjects(c.subjectPrefix(), c.visibility()), itself)
}

func (c *call) listVersions() ([]byte, error) {
	which := c.visibility()
	if c.flag("deletedAsNegative") {
		which = model.All
	}
	versions, err := c.Versions(c.subject, which)
	if err != nil {
		return nil, err
	}
	return list(c, versions, func(v *store.Version) int32 {
		if v.Deleted && c.flag("deletedAsNegative") {
			return -v.Number
		}
		return v.Number
	})
}

// versionInPath returns the version that a read names.
func (c *call) versionInPath(which model.Visibility) (*store.Version, error) {
	return c.InAnyContext(c.subject, func(subject string) (*store.Version, error) { return c.Version(subject, c.number, which) })
}

func (c *call) version() ([]byte, error) {
	return c.entry(c.versionInPath(c.visibility()))
}

func (c *call) textOfVersion() ([]byte, error) {
	v, err := c.versionInPath(c.visibility())
	if err != nil {
		return nil, err
	}
	text, err := c.text(v)
	return []byte(text), err
}

func (c *call) latestWithMetadata() ([]byte, error) {
	versions, err := c.Versions(c.subject, c.visibility())
	if err != nil {
		return nil, err
	}
	keys, values := c.query["key"], c.query["value"]
	if len(keys) != len(values) {
		return nil, model.Errorf(model.BadRequest, "Each parameter key needs one parameter value, but there are %d and %d of them.", len(keys), len(values))
	}
	for _, v := range slices.Backward(versions) {
		if c.HasProperties(&v.Content, keys, values) {
			return c.entry(v, nil)
		}
	}
	return nil, model.Errorf(model.SchemaNotFound, "Schema not found")
}

func (c *call) referencedBy() ([]byte, error) {
	v, err := c.versionInPath(model.All)
	if err != nil {
		return nil, err
	}
	var ids []int32
	for _, referrer := range c.State.Referrers(v) {
		if (!referrer.Deleted || c.flag("deleted")) && c.mayRead(referrer.Subject) {
			ids = append(ids, referrer.ID)
		}
	}
	slices.Sort(ids)
	return list(c, slices.Compact(ids), itself)
}

func (c *call) submission() (model.Submission, error) {
	s, err := model.ParseSubmission(c.body)
	s.Normalize, s.RestoreLost = c.flag("normalize"), c.flag("restoreLost")
	s.SkipsMapEntries = c.flag(skipMapEntries)
	return s, err
}

func (c *call) lookup() ([]byte, error) {
	s, err := c.submission()
	if err != nil {
		return nil, err
	}
	return c.entry(c.InAnyContext(c.subject, func(subject string) (*store.Version, error) { return c.Lookup(subject, s, c.visibility()) }))
}

func (c *call) register() ([]byte, error) {
	s, err := c.submission()
	if err != nil {
		return nil, err
	}
	v, err := c.Register(c.change, c.subject, s)
	switch {
	case c.change == nil && (v == nil || !c.isRecorded(v)):
		return nil, errNeedsWrite
	case err != nil:
		return nil, err
	}
	text, err := c.text(v)
	return append(v.AppendMembers(fmt.Appendf(nil, `{"id":%d,"version":%d,"guid":"%v",`, v.ID, v.Number, v.GUID), text), '}'), err
}

// isRecorded reports whether the metadata log protects a version's ID, or another registry is responsible for that.
func (c *call) isRecorded(v *store.Version) bool {
	checkpoint, _ := c.State.Checkpoint()
	return checkpoint.Sequence <= c.Progress.Sequence || store.ContextOf(v.Subject) == store.DefaultContext && v.ID <= c.Progress.HighestID
}

func (c *call) checkCompatibility() ([]byte, error) {
	s, err := c.submission()
	if err != nil {
		return nil, err
	}
	messages, err := c.Check(c.subject, c.number, s)
	if err != nil {
		return nil, err
	}
	result := map[string]any{"is_compatible": len(messages) == 0}
	if c.flag("verbose") {
		result["messages"] = append([]string{}, messages...)
	}
	return json.Marshal(result)
}

func (c *call) deleteVersion() ([]byte, error) {
	v, err := c.DeleteVersion(c.change, c.subject, c.number, c.flag("permanent"))
	if err != nil {
		return nil, err
	}
	return json.Marshal(v.Number)
}

func (c *call) deleteSubject() ([]byte, error) {
	versions, err := c.DeleteSubject(c.change, c.subject, c.flag("permanent"))
	if err != nil {
		return nil, err
	}
	return list(c, versions, numberOf)
}
