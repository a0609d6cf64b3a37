package jaas

import (
	"errors"
	"fmt"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// A File is a JAAS configuration file. It maps the name of each section to its entries. (Java class ConfigFile.)
//
//	KafkaServer {
//	    LoginModule flag key=value;
//	};
type File map[string][]Entry

// ParseFile parses a JAAS file. Errors name the file and the line, and never include option values.
func ParseFile(name string, data []byte) (File, error) {
	text, err := textfile.Decode(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	p := fileParser{rest: " " + string(text), inFile: true, name: name, text: " " + string(text), line: 1}
	f := File{}
	for t := p.next(); t.kind != end; t = p.next() {
		if t.kind == semicolon {
			continue
		}
		if err := p.section(f, t); err != nil {
			return nil, fmt.Errorf("%s: %w", p.position(), err)
		}
	}
	return f, nil
}

type fileParser struct {
	scanner
	name, text   string
	line, offset int // the last result of position
}

// position returns the file name and the line of the last token.
func (p *fileParser) position() string {
	offset := max(len(strings.TrimRight(p.text[:len(p.text)-len(p.rest)], "\n\t ")), p.offset)
	p.line, p.offset = p.line+strings.Count(p.text[p.offset:offset], "\n"), offset
	return fmt.Sprintf("%s:%d", p.name, p.line)
}

func (p *fileParser) section(f File, name token) error {
	if name.kind != word || p.next().kind != openBrace {
		return errors.New(`want a section such as "KafkaServer { ... };"`)
	}
	if _, repeated := f[name.text]; repeated {
		return fmt.Errorf("the section %q appears twice; put all its login modules in one section", name.text)
	}
	f[name.text] = nil
	for t := p.next(); t.kind != closeBrace; t = p.next() {
		if t.kind != word {
			return errors.New(`want a login module, or "};" to end the section`)
		}
		e, err := p.fileEntry(t.text)
		if err != nil {
			return err
		}
		f[name.text] = append(f[name.text], e)
	}
	return nil
}

func (p *fileParser) fileEntry(module string) (Entry, error) {
	e := Entry{Module: module, Options: map[string]security.Secret{}, Position: p.position()}
	if !isControlFlag(p.next().text) {
		return e, errors.New(`want a login module followed by "required"; a semicolon belongs only after the last option of a module`)
	}
	for key := p.next(); key.kind != semicolon; key = p.next() {
		if key.kind != word || p.next().kind != equals {
			return e, errors.New(`want key="value", or a semicolon after the last option; a value with punctuation needs quotes`)
		}
		switch value := p.next(); {
		case value.kind != word:
			return e, errors.New("want a value in double quotes")
		case value.problem != "":
			return e, errors.New(value.problem)
		default:
			e.Options[key.text] = security.Hide(value.text)
		}
	}
	return e, nil
}
