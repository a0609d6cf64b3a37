package checkpoint

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"strconv"

	"github.com/gregor-kafka/gregor/vfs"
)

// tableSizeMax limits the size of a file that is read into memory. It allows a million partitions with the longest
// topic names.
const tableSizeMax = 300 << 20

// readTable parses the format that all checkpoint files share, and calls entry with the fields of each line after the
// two header lines. It continues after an invalid line, and returns the error for the first one.
func readTable(fsys vfs.FS, path string, fieldCount int, entry func(fields [][]byte) error) error {
	data, err := vfs.ReadFile(fsys, path, tableSizeMax)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if corrupt := parseTable(data, fieldCount, entry); corrupt != nil {
		corrupt.Path = path
		return corrupt
	}
	return nil
}

// anyFieldCount leaves it to the caller of parseTable to check the number of fields.
const anyFieldCount = -1

// parseTable implements readTable for the contents of a file. The error's Path is not set.
func parseTable(data []byte, fieldCount int, entry func(fields [][]byte) error) *CorruptError {
	count, body, corrupt := cutHeader(data)
	if corrupt != nil || bytes.Count(body, []byte("\n")) > count {
		if repaired, n, ok := repairHeader(data); ok {
			if corrupt == nil {
				corrupt = countMismatch(n, count)
			}
			corrupt.repaired, body, count = true, repaired, n
		}
	}
	n := 0
	for text := range bytes.Lines(body) {
		n++
		err := parseLine(text, fieldCount, entry)
		switch {
		case err == nil:
		case corrupt == nil:
			corrupt = &CorruptError{Line: headerLines + n, Err: err}
		default:
			corrupt.repaired = false
		}
	}
	if n != count && corrupt == nil {
		return countMismatch(n, count)
	}
	return corrupt
}

func countMismatch(got, want int) *CorruptError {
	return &CorruptError{Err: fmt.Errorf("file has %d entries, but its header says %d", got, want)}
}

// parseLine parses one entry. It rejects a line without a newline, because its last number may be truncated.
func parseLine(text []byte, fieldCount int, entry func(fields [][]byte) error) error {
	fields := bytes.Fields(text)
	if len(fields) != fieldCount && fieldCount != anyFieldCount {
		return fmt.Errorf("%d fields, want %d", len(fields), fieldCount)
	}
	if text[len(text)-1] != '\n' {
		return errors.New("the line is cut off: the file is truncated")
	}
	return entry(fields)
}

func trim(line []byte) string { return string(bytes.TrimSpace(line)) }

// appendTableHeader appends the header of a file with count entries.
func appendTableHeader(b []byte, count int) []byte {
	b = append(b, "0\n"...)
	b = strconv.AppendInt(b, int64(count), 10)
	return append(b, '\n')
}
