// Package textfile reads text files as editors, shells and spreadsheets save them. These forms all give the same text:
//
//   - UTF-8, with or without a byte order mark
//   - UTF-16 with a byte order mark
//   - LF, CRLF or CR line ends
//
// Any other encoding is an error, except that a properties file may be in ISO-8859-1 (Latin-1), which is Java's format.
//
// ReadFile, Read and Decode return a whole file. NewReader is for streams, which may be binary. Files that gregor or
// Kafka write have one exact format, and are not read with this package.
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"unicode/utf8"
)

// SizeMax limits the size in bytes of a file that is read whole.
const SizeMax = 16 << 20

var (
	errNUL     = errors.New("found a NUL byte: the file is binary, or in UTF-16 without a byte order mark; save it as UTF-8 text")
	errNotUTF8 = errors.New("the text is not in UTF-8; save the file as UTF-8")
)

// A LineError reports a line that cannot be read. Lines are counted from 1.
type LineError struct {
	Line int
	Err  error
}

func (e *LineError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }

func (e *LineError) Unwrap() error { return e.Err }

// ReadFile returns the text of a file, as Decode does. Errors name the file.
func ReadFile(path string) ([]byte, error) { return readFile(path, Decode) }

// ReadProperties returns the text of a properties file, as DecodeProperties does. Errors name the file.
func ReadProperties(path string) ([]byte, error) { return readFile(path, DecodeProperties) }

func readFile(path string, decode func([]byte) ([]byte, error)) ([]byte, error) {
	data, err := ReadFileBytes(path)
	if err != nil {
		return nil, err
	}
	text, err := decode(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// Read returns the text of r, as Decode does. It rejects more than SizeMax bytes.
func Read(r io.Reader) ([]byte, error) {
	data, err := ReadBytes(r)
	if err != nil {
		return nil, err
	}
	return Decode(data)
}

// ReadFileBytes returns a file without decoding it. It rejects more than SizeMax bytes. Errors name the file.
func ReadFileBytes(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := ReadBytes(f)
	if _, named := err.(*os.PathError); err != nil && !named {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return data, err
}

// ReadBytes returns the contents of r without decoding them. It rejects more than SizeMax bytes.
func ReadBytes(r io.Reader) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, SizeMax+1))
	if len(data) > SizeMax {
		return nil, fmt.Errorf("the file is larger than %d bytes", SizeMax)
	}
	return data, err
}

// Decode returns data as valid UTF-8 with LF line ends and without byte order marks. Line numbers do not change, and no
// line end is added. If data is not text, the error is a *LineError, which never quotes the data.
func Decode(data []byte) ([]byte, error) {
	return decode(data, func(_, _ []byte) ([]byte, error) { return nil, errNotUTF8 })
}

// DecodeProperties is like Decode, but reads a line that is not UTF-8 as ISO-8859-1, as Java does. It decides by line,
// so that an old comment in ISO-8859-1 does not change a value in UTF-8, such as the name of a log directory.
func DecodeProperties(data []byte) ([]byte, error) {
	return decode(data, func(text, line []byte) ([]byte, error) { return AppendLatin1(text, line), nil })
}

// DecodeASCII is like Decode, but keeps the bytes of a line that is not UTF-8. It is for formats with an ASCII syntax
// and no fixed encoding, such as PEM.
func DecodeASCII(data []byte) ([]byte, error) {
	return decode(data, func(text, line []byte) ([]byte, error) { return append(text, line...), nil })
}

// decode calls appendOther for each line that is not UTF-8.
func decode(data []byte, appendOther func(text, line []byte) ([]byte, error)) ([]byte, error) {
	data, err := io.ReadAll(NewReader(bytes.NewReader(data)))
	data = bytes.ReplaceAll(data, []byte("\r\n"), []byte("\n"))
	data = bytes.ReplaceAll(data, []byte("\r"), []byte("\n"))
	if err != nil {
		return nil, &LineError{Line: bytes.Count(data, []byte("\n")) + 1, Err: err}
	}
	text := make([]byte, 0, len(data))
	number := 0
	for line := range bytes.Lines(data) {
		number++
		line = bytes.TrimLeft(line, "\ufeff") // concatenating files leaves marks at the start of lines
		switch {
		case bytes.IndexByte(line, 0) >= 0:
			err = errNUL
		case utf8.Valid(line):
			text = append(text, line...)
		default:
			text, err = appendOther(text, line)
		}
		if err != nil {
			return nil, &LineError{Line: number, Err: err}
		}
	}
	return text, nil
}

// AppendLatin1 appends the UTF-8 form of data, which is in ISO-8859-1.
func AppendLatin1(text, data []byte) []byte {
	for _, c := range data {
		text = utf8.AppendRune(text, rune(c))
	}
	return text
}
