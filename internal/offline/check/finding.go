package check

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// A Severity classifies a finding. Its values appear in the text and JSON output.
type Severity string

// Damage means corruption: bytes are lost or differ from what was written. Note means a state that a crash leaves and
// the next startup repairs, or one that may have a harmless explanation.
const (
	Damage Severity = "damage"
	Note   Severity = "note"
)

// damageIf returns Damage if a state has no harmless explanation, and otherwise Note.
func damageIf(isUnexplained bool) Severity {
	if isUnexplained {
		return Damage
	}
	return Note
}

// A Finding is one result of a check about a file or a directory.
type Finding struct {
	File     string   `json:"file"`
	Position int64    `json:"position"` // byte position, or -1 for the whole file
	Offset   int64    `json:"offset"`   // log offset, or -1 if none applies
	Severity Severity `json:"severity"`
	Message  string   `json:"message"`
}

func (f Finding) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %s", f.Severity, f.File)
	if f.Position >= 0 {
		fmt.Fprintf(&b, ": byte %d", f.Position)
	}
	if f.Offset >= 0 {
		fmt.Fprintf(&b, " (offset %d)", f.Offset)
	}
	return b.String() + ": " + f.Message
}

// findingsMax limits the findings per partition, because a file of random bytes would produce one every few bytes.
const findingsMax = 1000

// A collector gathers findings. Its methods may be called concurrently.
type collector struct {
	mu       sync.Mutex
	findings []Finding

	dropped       int  // findings that exceeded findingsMax
	droppedDamage bool // one of them had the severity Damage
}

func (c *collector) add(f Finding) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.findings) >= findingsMax {
		c.dropped++
		c.droppedDamage = c.droppedDamage || f.Severity == Damage
		return
	}
	c.findings = append(c.findings, f)
}

func (c *collector) addf(severity Severity, file string, position, offset int64, format string, args ...any) {
	c.add(Finding{file, position, offset, severity, fmt.Sprintf(format, args...)})
}

func (c *collector) damage(file string, position, offset int64, format string, args ...any) {
	c.addf(Damage, file, position, offset, format, args...)
}

func (c *collector) note(file string, position, offset int64, format string, args ...any) {
	c.addf(Note, file, position, offset, format, args...)
}

// amend adds text to the latest finding about an offset of a file, if there is one.
func (c *collector) amend(file string, offset int64, text string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, f := range slices.Backward(c.findings) {
		if f.File == file && f.Offset == offset {
			c.findings[i].Message += text
			return
		}
	}
}

// take returns the findings, sorted by file and position.
func (c *collector) take(dir string) []Finding {
	c.mu.Lock()
	defer c.mu.Unlock()
	if invariant.Enabled() {
		invariant.Assert(c.checkDroppedLocked())
	}
	if c.dropped > 0 {
		// The summary has the highest severity of those that it replaces, so that the limit hides no corruption.
		message := fmt.Sprintf("%d more findings are not shown", c.dropped)
		c.findings = append(c.findings, Finding{dir, -1, -1, damageIf(c.droppedDamage), message})
	}
	slices.SortStableFunc(c.findings, func(a, b Finding) int {
		return cmp.Or(strings.Compare(a.File, b.File), cmp.Compare(a.Position, b.Position))
	})
	return c.findings
}

// checkDroppedLocked checks that corruption beyond findingsMax appears in the summary of take.
func (c *collector) checkDroppedLocked() error {
	if c.droppedDamage && c.dropped == 0 {
		return errors.New("a finding about corruption was dropped, but not counted")
	}
	return nil
}

// nameSome joins the first few names for a finding, and says how many it omits.
func nameSome(names []string) string {
	const shown = 5
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
}
