package render

import (
	"fmt"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

func deletedNote(deleted bool) string {
	if deleted {
		return "soft-deleted"
	}
	return "active"
}

// Subjects returns a table with one row per subject.
func Subjects(list []schemas.Summary) string {
	return table("SUBJECT,TYPE,VERSION,ID,COMPATIBILITY,STATE", list, func(s schemas.Summary) []any {
		return []any{s.Subject, s.Type, s.Version, s.ID, s.Compatibility, deletedNote(s.Deleted)}
	})
}

// SchemaVersions returns a table with one row per version.
func SchemaVersions(list []*schemas.Schema) string {
	return table("SUBJECT,VERSION,ID,TYPE,REFERENCES,STATE", list, func(s *schemas.Schema) []any {
		return []any{s.Subject, s.Version, s.ID, s.Type, len(s.References), deletedNote(s.Deleted)}
	})
}

// SchemaPlace returns a line that says where a schema is.
func SchemaPlace(s *schemas.Schema) string {
	place := fmt.Sprintf("version %d of subject %q, ID %d, %s", s.Version, s.Subject, s.ID, s.Type)
	if s.Version == 0 {
		place = fmt.Sprintf("ID %d, %s", s.ID, s.Type)
	}
	if s.Deleted {
		place += ", soft-deleted"
	}
	return place + "\n"
}

// SchemaDeletion returns a function that describes a deletion with a verb, such as "deleted".
func SchemaDeletion(verb string) func(*schemas.Deletion) string {
	return func(d *schemas.Deletion) string {
		var text strings.Builder
		for i, version := range d.Versions {
			fmt.Fprintf(&text, "%s version %d of subject %q, ID %d\n", verb, version, d.Subject, d.IDs[i])
		}
		if d.Permanent {
			return text.String() + "this is permanent: records with such an ID cannot be decoded, unless another subject has the same schema\n"
		}
		return text.String() + "this is a soft deletion: records with such an ID can still be decoded\n"
	}
}

// SchemaCopy returns a function that describes a copy with a verb, such as "copied".
func SchemaCopy(verb string) func(*schemas.Copy) string {
	return func(p *schemas.Copy) string {
		text := fmt.Sprintf("the source has %s; the target already has %d of their versions\n", human.Count(p.Subjects, "subject"), p.Present)
		if len(p.Conflicts) > 0 {
			return text + lines(p.Conflicts, func(conflict string) string { return "conflict: " + conflict })
		}
		text += fmt.Sprintf("%s %s, %s and %s\n", verb, human.Count(p.Versions, "version"), human.Count(p.Deletions, "soft deletion"), human.Count(p.Settings, "setting"))
		return text + lines(p.Reserved, func(id int32) string {
			return fmt.Sprintf("the source has given out IDs up to %d, so the target continues above that", id)
		})
	}
}

// SchemaLoss describes a loss, and what accepting it means.
func SchemaLoss(l schemas.Loss) string {
	if len(l.Importing) == 0 {
		return schemaLoss(l)
	}
	return schemaLoss(l) + fmt.Sprintf("in the mode IMPORT, which rejects clients' new schemas: %s, such as %q; if a copy was interrupted, run it again\n",
		human.Count(len(l.Importing), "subject"), l.Importing[0])
}

func schemaLoss(l schemas.Loss) string {
	switch {
	case l.Loss == "":
		return "the registry has lost nothing\n"
	case l.Accepted && l.ImportsOnly:
		return "accepted the loss; restore the lost schemas, and then run this command without --imports-only to let clients register again\n"
	case l.Accepted:
		return fmt.Sprintf("accepted the loss; writes resume, and the next ID is %d\n", l.NextID)
	case l.NextID == 0:
		return fmt.Sprintf("the topic _schemas may lack schemas: %s\nIDs above %d may have been given out; choose a --next-id above all that records can have\n", l.Loss, l.HighestID)
	}
	return fmt.Sprintf("the topic _schemas may lack schemas: %s\nonce the loss is accepted, records with the ID of a lost schema cannot be decoded "+
		"until it is imported again, and the next ID is %d\n", l.Loss, l.NextID)
}
