// Package textfile reads text files as editors, shells and spreadsheets save them. These forms all give the same text:
//
//   - UTF-8, with or without a byte order mark
//   - UTF-16 in either byte order, with or without a byte order mark, and UTF-32 with one
//   - ISO-8859-1 (Latin-1), which is assumed for each line that is not valid UTF-8
//   - LF, CRLF or CR line ends
//
// ReadFile, Read and Decode return a whole file. A Scanner returns one line at a time. NewReader is for input that may
// be binary. Files that gregor or Kafka write have one exact format, and are not read with this package.
package textfile

import (
	"bytes"
	"fmt"
	"io"
	"os"
)

// SizeMax limits the size in bytes of a file that is read whole.
const SizeMax = 16 << 20

// ReadFile returns the text of a file, as Decode does. Errors name the file.
func ReadFile(path string) ([]byte, error) {
	data, err := ReadFileBytes(path)
	if err != nil {
		return nil, err
	}
	text, err := Decode(data)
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
	text := make([]byte, 0, len(data))
	s := NewScanner(bytes.NewReader(data), 2*len(data)) // converting to UTF-8 at most doubles the size
	for s.Scan() {
		text = append(text, s.Bytes()...)
		if s.terminated {
			text = append(text, '\n')
		}
	}
	if err := s.Err(); err != nil {
		return nil, err
	}
	return text, nil
}
