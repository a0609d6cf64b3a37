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

	"github.com/gregor-kafka/gregor/internal/human"
	"github.com/gregor-kafka/gregor/internal/textfile"
)

const wantOffsets = "want lines of topic,partition,offset"

// ReadOffsets parses lines of topic,partition,offset, the format that kafka-consumer-groups exports. It also accepts
// what spreadsheets make of such a file: other encodings, semicolons or tabs, empty rows, formatted numbers, and a
// header row, which may follow a title and may reorder the columns or add others. Lines that start with # are comments.
func ReadOffsets(r io.Reader) (offsets kadm.Offsets, _ error) {
	text, err := textfile.Read(r)
	if err != nil {
		return nil, err
	}
	rows, err := readRows(text)
	if err != nil {
		return nil, fmt.Errorf("%w; %s", err, wantOffsets)
	}
	firstLine := 0
	if len(rows) > 0 {
		firstLine = rows[0].line
	}
	layout, rows, err := findOffsetColumns(rows)
	if err != nil {
		return nil, err
	}
	if len(rows) == 0 {
		return nil, errors.New("the file has no offsets; " + wantOffsets)
	}
	numbers := newCellNumbers()
	for _, row := range rows {
		o, err := layout.parse(row.cells, numbers)
		if err != nil && row.line == firstLine && !strings.ContainsAny(strings.Join(row.cells, ""), "0123456789") {
			err = errors.New("a header row must name the columns topic, partition and offset")
		}
		if earlier, twice := offsets.Lookup(o.Topic, o.Partition); err == nil && twice && earlier.At != o.At {
			err = fmt.Errorf("partition %d of topic %q has two offsets, %d and %d; keep one", o.Partition, o.Topic, earlier.At, o.At)
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", row.line, err)
		}
		offsets.Add(o)
	}
	return offsets, nil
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
	for _, delimiter := range ",;\t|" {
		rows, err := splitRows(text, delimiter)
		complete := 0
		for _, row := range rows {
			if len(row.cells) >= 3 {
				complete++
			}
		}
		if complete > most {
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

// offsetColumns holds the indexes of the columns of an offset file, and their number.
type offsetColumns struct{ topic, partition, offset, count int }

// findOffsetColumns returns the columns, and the rows after the header. Only rows that are too short to hold an offset
// may precede a header, so that no offset is skipped as a title.
func findOffsetColumns(rows []csvRow) (offsetColumns, []csvRow, error) {
	if i := slices.IndexFunc(rows, func(row csvRow) bool { return len(row.cells) >= 3 }); i >= 0 {
		column := func(name string) int {
			return slices.IndexFunc(rows[i].cells, func(cell string) bool { return strings.EqualFold(cell, name) })
		}
		c := offsetColumns{column("topic"), column("partition"), column("offset"), len(rows[i].cells)}
		switch {
		case min(c.topic, c.partition, c.offset) < 0:
		case column("group") >= 0:
			return c, nil, fmt.Errorf("line %d: found a group column; keep the rows of one group and remove that column", rows[i].line)
		default:
			return c, rows[i+1:], nil
		}
	}
	return offsetColumns{0, 1, 2, 3}, rows, nil
}

func (c offsetColumns) parse(cells []string, numbers cellNumbers) (o kadm.Offset, _ error) {
	if len(cells) > c.count {
		return o, fmt.Errorf("found %d fields; %s, without a group and without separators in numbers", len(cells), wantOffsets)
	}
	if len(cells) <= max(c.topic, c.partition, c.offset) {
		return o, fmt.Errorf("found %s; %s", human.Count(len(cells), "field"), wantOffsets)
	}
	if cells[c.topic] == "" {
		return o, errors.New("the topic is empty; " + wantOffsets)
	}
	partition, err := numbers.parse(cells[c.partition], math.MaxInt32)
	if err != nil {
		return o, fmt.Errorf("partition %q: %w", cells[c.partition], err)
	}
	at, err := numbers.parse(cells[c.offset], math.MaxInt64)
	if err != nil {
		return o, fmt.Errorf("offset %q: %w", cells[c.offset], err)
	}
	return kadm.Offset{Topic: cells[c.topic], Partition: int32(partition), At: at, LeaderEpoch: -1}, nil
}

// cellNumbers parses whole numbers as spreadsheets format them.
type cellNumbers struct{ ambiguous, zeroFraction, grouped, scientific *regexp.Regexp }

func newCellNumbers() cellNumbers {
	return cellNumbers{
		ambiguous:    regexp.MustCompile(`^[1-9]\d{0,2}[.,]000$`),
		zeroFraction: regexp.MustCompile(`[.,]00?$`),
		grouped:      regexp.MustCompile(`^[1-9]\d{0,2}((,\d{3})+|(\.\d{3})+|([ '’\x{a0}\x{202f}]\d{3})+)$`),
		scientific:   regexp.MustCompile(`^\d[\d.,]*[eE]\+?\d+$`),
	}
}

func (n cellNumbers) parse(cell string, most int64) (int64, error) {
	digits := n.zeroFraction.ReplaceAllString(cell, "")
	switch {
	case n.ambiguous.MatchString(cell):
		return 0, errors.New("the separator could mark thousands or decimals; write only digits")
	case n.scientific.MatchString(cell):
		return 0, errors.New("scientific notation may have lost digits; format the column as text and export it again")
	case n.grouped.MatchString(digits):
		digits = strings.Join(strings.FieldsFunc(digits, func(c rune) bool { return c < '0' || c > '9' }), "")
	}
	number, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || number < 0 || number > most {
		return 0, fmt.Errorf("want a whole number from 0 to %d", most)
	}
	return number, nil
}
