package admin

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const wantOffsets = "want lines of topic,partition,offset"

// ErrNoOffsets means that an offset file has no rows other than a header.
var ErrNoOffsets = errors.New("the file has no offsets; " + wantOffsets)

// An OffsetFile holds the rows of a file of offsets.
type OffsetFile struct {
	HasGroups bool                    // each row names its group
	byGroup   map[string]kadm.Offsets // the only key is "" unless HasGroups is set
}

// For returns the offsets that apply to a group, or nil if the file has rows only for other groups.
func (f *OffsetFile) For(group string) kadm.Offsets {
	if !f.HasGroups {
		group = ""
	}
	return f.byGroup[strings.TrimSpace(group)]
}

// ReadOffsets parses lines of topic,partition,offset, the format that kafka-consumer-groups exports. It also accepts
// what spreadsheets make of such a file: other encodings, semicolons or tabs, empty rows, formatted numbers, and a
// header row, which may follow a title and may reorder the columns or add others. Lines that start with # are comments.
func ReadOffsets(r io.Reader) (kadm.Offsets, error) {
	f, err := readOffsetFile(r, func(offsetColumns, csvRow) bool { return false })
	if err != nil {
		return nil, err
	}
	return f.For(""), nil
}

// ReadGroupOffsets is like ReadOffsets, but also accepts a column for the group, which is the first one unless a header
// says otherwise. wanted is a group that the caller is looking for. Without a header, a topic whose name is a number is
// accepted only if the first row is for that group, because t,0,1,234 is more likely an offset with a separator.
func ReadGroupOffsets(r io.Reader, wanted string) (*OffsetFile, error) {
	return readOffsetFile(r, func(header offsetColumns, first csvRow) bool {
		return header.group >= 0 || len(first.cells) == 4 && (first.cells[0] == wanted || strings.Trim(first.cells[1], "0123456789") != "")
	})
}

// readOffsetFile reads a file. hasGroups decides by the header or else by the first row whether it may have groups.
func readOffsetFile(r io.Reader, hasGroups func(header offsetColumns, first csvRow) bool) (*OffsetFile, error) {
	text, err := textfile.Read(r)
	if err != nil {
		return nil, err
	}
	all, err := readRows(text)
	if err != nil {
		return nil, fmt.Errorf("%w; %s", err, wantOffsets)
	}
	layout, rows := findOffsetColumns(all)
	if len(rows) == 0 {
		return nil, ErrNoOffsets
	}
	switch hasHeader, grouped := len(rows) < len(all), hasGroups(layout, rows[0]); {
	case layout.group >= 0 && !grouped:
		return nil, errors.New("found a group column; keep the rows of one group and remove that column")
	case !hasHeader && grouped:
		layout = offsetColumns{group: 0, topic: 1, partition: 2, offset: 3, count: 4}
	}
	f, numbers := &OffsetFile{HasGroups: layout.group >= 0, byGroup: map[string]kadm.Offsets{}}, newCellNumbers()
	for _, row := range rows {
		group, o, err := layout.parse(row.cells, numbers)
		if err != nil && row.line == all[0].line && !strings.ContainsAny(strings.Join(row.cells, ""), "0123456789") {
			err = errors.New("a header row must name the columns topic, partition and offset")
		}
		offsets := f.byGroup[group]
		if earlier, twice := offsets.Lookup(o.Topic, o.Partition); err == nil && twice && earlier.At != o.At {
			err = fmt.Errorf("partition %d of topic %q has two offsets, %d and %d; keep one", o.Partition, o.Topic, earlier.At, o.At)
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", row.line, err)
		}
		offsets.Add(o)
		f.byGroup[group] = offsets
	}
	return f, nil
}

// A csvRow is a row that is not empty. Its cells are trimmed, and empty cells at its end are removed.
type csvRow struct {
	line  int
	cells []string
}

// readRows splits text with the delimiter that gives the most rows of at least three cells.
func readRows(text []byte) (best []csvRow, bestErr error) {
	// A spreadsheet's error value, such as #N/A, is not a comment.
	errorValue := regexp.MustCompile(`^#[A-Z/0]+[!?]?[,;\t|]`)
	text = regexp.MustCompile(`(?m)^#.*`).ReplaceAllFunc(text, func(line []byte) []byte {
		if errorValue.Match(line) {
			return line
		}
		return nil
	})
	most := -1
	for _, delimiter := range "\t;|," { // the comma loses a tie, because it also occurs in numbers
		rows, err := splitRows(text, delimiter)
		complete := 0
		for _, row := range rows {
			if len(row.cells) >= 3 {
				complete++
			}
		}
		if complete > most || most == 0 {
			most, best, bestErr = complete, rows, err
		}
	}
	return best, bestErr
}

// splitRows returns the rows up to the first syntax error.
func splitRows(text []byte, delimiter rune) (rows []csvRow, _ error) {
	r := csv.NewReader(bytes.NewReader(text))
	r.Comma, r.FieldsPerRecord, r.TrimLeadingSpace = delimiter, -1, delimiter != '\t'
	for {
		cells, err := r.Read()
		if err == io.EOF {
			return rows, nil
		} else if err != nil {
			return rows, err
		}
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		for len(cells) > 0 && cells[len(cells)-1] == "" {
			cells = cells[:len(cells)-1]
		}
		line, _ := r.FieldPos(0)
		if len(cells) > 0 && !strings.HasPrefix(cells[0], "sep=") { // Excel's hint at the delimiter
			rows = append(rows, csvRow{line, cells})
		}
	}
}

// offsetColumns holds the indexes of the columns of an offset file, and their number. group is -1 if there is no such column.
type offsetColumns struct{ group, topic, partition, offset, count int }

// findOffsetColumns returns the columns, and the rows after the header. Only rows that are too short to hold an offset
// may precede a header, so that no offset is skipped as a title.
func findOffsetColumns(rows []csvRow) (offsetColumns, []csvRow) {
	if i := slices.IndexFunc(rows, func(row csvRow) bool { return len(row.cells) >= 3 }); i >= 0 {
		column := func(names ...string) int {
			return slices.IndexFunc(rows[i].cells, func(cell string) bool {
				return slices.Contains(names, strings.NewReplacer(" ", "", "-", "", "_", "").Replace(strings.ToLower(cell)))
			})
		}
		c := offsetColumns{column("group", "groupid", "consumergroup"), column("topic"), column("partition"), column("offset"), len(rows[i].cells)}
		if c.offset < 0 {
			c.offset = column("newoffset") // the title in the plans of kafka-consumer-groups
		}
		if min(c.topic, c.partition, c.offset) >= 0 {
			return c, rows[i+1:]
		}
	}
	return offsetColumns{group: -1, topic: 0, partition: 1, offset: 2, count: 3}, rows
}

func (c offsetColumns) parse(cells []string, numbers cellNumbers) (group string, o kadm.Offset, _ error) {
	want := wantOffsets
	if c.group >= 0 {
		want = "want lines of group,topic,partition,offset"
	}
	if len(cells) > c.count {
		return "", o, fmt.Errorf("found %d fields; %s, without separators in numbers", len(cells), want)
	}
	if len(cells) <= max(c.group, c.topic, c.partition, c.offset) {
		return "", o, fmt.Errorf("found %s; %s", human.Count(len(cells), "field"), want)
	}
	if cells[c.topic] == "" {
		return "", o, errors.New("the topic is empty; " + want)
	}
	if err := topic.ValidateName(cells[c.topic]); err != nil {
		return "", o, err
	}
	partition, err := numbers.parse(cells[c.partition], math.MaxInt32)
	if err != nil {
		return "", o, fmt.Errorf("partition %q: %w", cells[c.partition], err)
	}
	at, err := numbers.parse(cells[c.offset], math.MaxInt64)
	if err != nil {
		return "", o, fmt.Errorf("offset %q: %w", cells[c.offset], err)
	}
	if c.group >= 0 {
		group = cells[c.group]
	}
	if c.group >= 0 && group == "" { // as below a merged cell; the row would be skipped as that of another group
		return "", o, errors.New("the group is empty; name it in every row")
	}
	return group, kadm.Offset{Topic: cells[c.topic], Partition: int32(partition), At: at, LeaderEpoch: -1}, nil
}

// cellNumbers parses whole numbers as spreadsheets format them.
type cellNumbers struct{ ambiguous, zeroFraction, grouped, scientific, normalized *regexp.Regexp }

func newCellNumbers() cellNumbers {
	return cellNumbers{
		ambiguous:    regexp.MustCompile(`^[1-9]\d{0,2}[.,]000$`),
		zeroFraction: regexp.MustCompile(`[.,]00?$`),
		grouped:      regexp.MustCompile(`^[1-9]\d{0,2}((,\d{3})+|(\.\d{3})+|([ '’\x{a0}\x{202f}]\d{3})+)$`),
		scientific:   regexp.MustCompile(`^\d[\d.,]*[eE]\+?\d+$`),
		normalized:   regexp.MustCompile(`^(\d)(?:[.,](\d+))?[eE]\+?(\d{1,2})$`),
	}
}

func (n cellNumbers) parse(cell string, most int64) (int64, error) {
	digits := n.zeroFraction.ReplaceAllString(cell, "")
	switch {
	case n.ambiguous.MatchString(cell):
		return 0, errors.New("the separator could mark thousands or decimals; write only digits")
	case n.scientific.MatchString(cell):
		if digits = n.expand(cell); digits == "" {
			return 0, errors.New("scientific notation may have lost digits; format the column as text and export it again")
		}
	case n.grouped.MatchString(digits):
		digits = strings.Join(strings.FieldsFunc(digits, func(c rune) bool { return c < '0' || c > '9' }), "")
	}
	number, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || number < 0 || number > most {
		return 0, fmt.Errorf("want a whole number from 0 to %d", most)
	}
	return number, nil
}

// expand returns the digits of a whole number in scientific notation if the cell shows all of them, and otherwise "". A
// spreadsheet keeps only 15 digits, and shows zeros for the others.
func (n cellNumbers) expand(cell string) string {
	m := n.normalized.FindStringSubmatch(cell)
	if m == nil {
		return ""
	}
	exponent, _ := strconv.Atoi(m[3])
	if exponent >= 15 || exponent > len(m[2]) || strings.Trim(m[2][exponent:], "0") != "" {
		return ""
	}
	return m[1] + m[2][:exponent]
}
