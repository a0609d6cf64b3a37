package acl

import (
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/planted"
)

func TestPlanted(t *testing.T) {
	in := func(name, file, says, instead string) planted.Fault {
		return planted.Fault{Name: name, Changes: [][3]string{{file, says, instead}}}
	}
	planted.Find(t, []planted.Fault{
		in("a later ALLOW wins over DENY", "index.go", " && !f.Denied; i++", "; i++"),
		in("DENY covers implied operations", "index.go", "case r.denies:", "case false:"),
		in("a prefix does not cover itself", "index.go", "if n <= len(a.Name) {", "if n < len(a.Name) {"),
		in("only the shortest prefix counts", "index.go", "range p.lengths {", "range p.lengths[:min(1, len(p.lengths))] {"),
		in("Delete does not imply Describe", "index.go", " b.Operation == Delete,", ""),
		in("a cached decision survives an ACL change", "index.go", "next.generation++", ""),
	}, regexp.MustCompile(`failed after \d+ tests`), "-test.run=TestIndexIsTheList", "-rapid.nofailfile", "-rapid.shrinktime=0")
}
