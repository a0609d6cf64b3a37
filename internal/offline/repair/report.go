package repair

import "fmt"

// A Report says what a repair would do, or has done. Its JSON form is the output of gregor repair.
type Report struct {
	Executed   bool      `json:"executed"`
	Partitions int       `json:"partitions"` // that were examined
	Steps      []Step    `json:"steps"`
	Restored   []Range   `json:"restored"`
	Lost       []Range   `json:"lost"` // includes the losses that were known before
	Warnings   []string  `json:"warnings"`
	Unresolved []Problem `json:"unresolved"`

	// BytesNeeded estimates the free space that the steps need, apart from small files.
	BytesNeeded int64 `json:"bytesNeeded"`
}

func newReport() *Report {
	return &Report{Steps: []Step{}, Restored: []Range{}, Lost: []Range{}, Warnings: []string{}, Unresolved: []Problem{}}
}

// A Step is one change to a file or directory.
type Step struct {
	Action Action `json:"action"`
	File   string `json:"file"`
	Detail string `json:"detail"`
}

// An Action is the kind of a Step.
type Action string

// The actions.
const (
	Recover     Action = "recover" // an action of the broker's recovery plan
	SetAside    Action = "set-aside"
	Restore     Action = "restore"
	RecordLoss  Action = "record-loss"
	WriteMarker Action = "write-marker"
	Correct     Action = "correct"
	Rebuild     Action = "rebuild"
)

// A Range is the offsets First to Last of a partition, both included.
type Range struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Dir       string `json:"dir"`
	First     int64  `json:"first"`
	Last      int64  `json:"last"`
	Source    string `json:"source,omitempty"` // of restored offsets
}

// A Problem is something that the repair leaves to the operator.
type Problem struct {
	File    string `json:"file"`
	Message string `json:"message"`
	Remedy  string `json:"remedy"`
}

// Complete reports whether no offset is lost and no problem remains.
func (r *Report) Complete() bool { return len(r.Lost) == 0 && len(r.Unresolved) == 0 }

func (r *Report) step(action Action, file, format string, args ...any) {
	r.Steps = append(r.Steps, Step{action, file, fmt.Sprintf(format, args...)})
}

func (r *Report) warn(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if n := len(r.Warnings); n == 0 || r.Warnings[n-1] != text {
		r.Warnings = append(r.Warnings, text)
	}
}

func (r *Report) add(other *Report) {
	r.Steps = append(r.Steps, other.Steps...)
	r.Restored = append(r.Restored, other.Restored...)
	r.Lost = append(r.Lost, other.Lost...)
	r.Warnings = append(r.Warnings, other.Warnings...)
	r.Unresolved = append(r.Unresolved, other.Unresolved...)
}

// appendRange adds a range to a list, and merges it with the last one if they are adjacent.
func appendRange(list []Range, next Range) []Range {
	if n := len(list); n > 0 && list[n-1].Last+1 == next.First && list[n-1].Source == next.Source {
		list[n-1].Last = next.Last
		return list
	}
	return append(list, next)
}

// offsets formats the range [first, end).
func offsets(first, end int64) string {
	if end-first == 1 {
		return fmt.Sprintf("offset %d", first)
	}
	return fmt.Sprintf("offsets %d-%d", first, end-1)
}
