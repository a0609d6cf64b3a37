package console

import (
	"embed"
	"html/template"
	"strings"
	"sync"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

//go:embed templates
var templateFiles embed.FS

// A renderer parses the templates of each page when the page is first needed. The zero value is ready for use.
type renderer struct {
	mu struct {
		sync.Mutex
		pages map[string]*template.Template // by file; an entry is never replaced, and is executed without the lock
	}
}

// render executes one of the templates that a page's file or the shared parts define. It replaces control characters,
// characters that change the direction of text and invalid UTF-8 with visible escapes, wherever they come from.
func (r *renderer) render(file, name string, data any) ([]byte, error) {
	t, err := r.parsed(file)
	if err != nil {
		return nil, err
	}
	var b strings.Builder
	if err := t.ExecuteTemplate(&b, name, data); err != nil {
		return nil, err
	}
	return []byte(human.PrintableLines(b.String())), nil
}

func (r *renderer) parsed(file string) (*template.Template, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if t := r.mu.pages[file]; t != nil {
		return t, nil
	}
	t, err := template.New(file).Funcs(templateFuncs()).ParseFS(templateFiles, "templates/parts/*.html", "templates/"+file+".html")
	if err != nil {
		return nil, err
	}
	if r.mu.pages == nil {
		r.mu.pages = map[string]*template.Template{}
	}
	r.mu.pages[file] = t
	return t, nil
}
