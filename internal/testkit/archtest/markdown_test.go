package archtest

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	fencedBlock  = regexp.MustCompile("(?ms)^ *```.*?^ *```$")
	codeSpan     = regexp.MustCompile("`([^`]+)`")
	markdownLink = regexp.MustCompile(`(?:^|[^\\])\[[^\[\]]*\]\(([^)\s]+)(?: "([^"]+)")?\)`)
	heading      = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInAnchor  = regexp.MustCompile(`[^\pL\pN_ -]`)

	commentMarker = regexp.MustCompile(`(?m)^// ?`)
	namePattern   = regexp.MustCompile(`\.[A-Z]{4,}\.`) // not code, but the form of a name, such as tier.GENERATION.HISTORY

	// A decision may be cited by its number alone, as in docs/decisions/0007.
	citedPage      = regexp.MustCompile(`(?:^|[^\w/]|\./)(docs/decisions/\d{4}(?:[\w-]+\.md)?|(?:docs|internal)/[\w/-]+\.md|(?:internal|bench|conformance|tools)/[\w/]+/doc\.go)(#[\w-]+)?`)
	citedHeading   = regexp.MustCompile(`"([A-Z][^"\\\n]*)\\?" in (docs/[\w/-]+\.md)`)
	repositoryPath = regexp.MustCompile(`^(internal|cmd|bench|conformance|examples|docs|\.ci)/[\w./-]+$`)
	qualifiedName  = regexp.MustCompile(`^([a-z]+)((?:\.[A-Z]\w*)(?:\.\w+)*)$`)
)

// repositoryFiles returns the text of each file with the extension, by its path from the root of the repository.
func repositoryFiles(t *testing.T, extension string) map[string]string {
	t.Helper()
	root, files := os.DirFS("../../.."), map[string]string{}
	err := fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && name != "." && (strings.HasPrefix(entry.Name(), ".") || entry.Name() == "node_modules"):
			return fs.SkipDir
		case path.Ext(name) == extension:
			text, err := fs.ReadFile(root, name)
			files[name] = string(text)
			return err
		}
		return nil
	})
	if err != nil || len(files) == 0 {
		t.Fatalf("found %d %s files: %v", len(files), extension, err)
	}
	return files
}

// packageComments returns the text of each doc.go up to its package clause, without the comment markers.
func packageComments(t *testing.T) map[string]string {
	t.Helper()
	comments := map[string]string{}
	for name, source := range repositoryFiles(t, ".go") {
		if path.Base(name) == "doc.go" {
			comment, _, _ := strings.Cut(source, "\npackage ")
			comments[name] = commentMarker.ReplaceAllString(comment, "")
		}
	}
	return comments
}

func existsInRepository(pattern string) bool {
	found, _ := filepath.Glob(filepath.Join("../../..", pattern))
	return len(found) > 0
}

// anchors returns the anchors that GitHub generates for the headings of a page.
func anchors(page string) []string {
	var names []string
	for _, m := range heading.FindAllStringSubmatch(fencedBlock.ReplaceAllString(page, ""), -1) {
		names = append(names, strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return names
}

func TestAnchors(t *testing.T) {
	got := anchors("# gregor's `server.properties`\n```sh\n# comment\n```\n## Under-replicated (ISR)\n")
	if want := []string{"gregors-serverproperties", "under-replicated-isr"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Every relative link in a Markdown file leads to an existing file and heading. A doc.go has no anchors, so a link
// names one of its headings as its title.
func TestMarkdownLinks(t *testing.T) {
	pages, comments := repositoryFiles(t, ".md"), packageComments(t)
	for name, page := range pages {
		prose := codeSpan.ReplaceAllString(fencedBlock.ReplaceAllString(page, ""), "")
		for _, m := range markdownLink.FindAllStringSubmatch(prose, -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			file, anchor, _ := strings.Cut(m[1], "#")
			target := name
			if file != "" {
				target = path.Join(path.Dir(name), file)
			}
			if !existsInRepository(target) {
				t.Errorf("%s links to %s, which does not exist", name, target)
			} else if anchor != "" && !slices.Contains(anchors(pages[target]), anchor) {
				t.Errorf("%s links to %s, which has no heading #%s", name, target, anchor)
			} else if m[2] != "" && path.Base(target) == "doc.go" && !strings.Contains(comments[target], "\n# "+m[2]+"\n") {
				t.Errorf("%s links to %s, which has no heading %q", name, target, m[2])
			}
		}
	}
}

// Every page and heading exists that the Go source cites.
func TestCitedPagesExist(t *testing.T) {
	pages, sources := repositoryFiles(t, ".md"), repositoryFiles(t, ".go")
	for name, source := range sources {
		// This is much faster than the patterns, and each of their matches contains one of these strings.
		if !strings.Contains(source, "docs/") && !strings.Contains(source, ".md") && !strings.Contains(source, "/doc.go") {
			continue
		}
		for _, m := range citedPage.FindAllStringSubmatch(source, -1) {
			if !existsInRepository(m[1]+"*") || m[2] != "" && !slices.Contains(anchors(pages[m[1]]), m[2][1:]) {
				t.Errorf("%s cites %s%s, which does not exist", name, m[1], m[2])
			}
		}
		for _, m := range citedHeading.FindAllStringSubmatch(source, -1) {
			if !strings.Contains(pages[m[2]], "# "+m[1]+"\n") {
				t.Errorf("%s cites the heading %q, which %s does not have", name, m[1], m[2])
			}
		}
	}
}

// codeWords returns, by file, the code spans of each page and all words of each doc.go, which does not quote names.
func codeWords(t *testing.T) map[string][]string {
	t.Helper()
	words := map[string][]string{}
	for name, page := range repositoryFiles(t, ".md") {
		for _, span := range codeSpan.FindAllStringSubmatch(fencedBlock.ReplaceAllString(page, ""), -1) {
			words[name] = append(words[name], span[1])
		}
	}
	for name, comment := range packageComments(t) {
		for word := range strings.FieldsSeq(comment) {
			word = strings.TrimRight(strings.TrimLeft(word, "([`"), ")]`.,;:")
			// TestCitedPagesExist checks the cited pages, and accepts the number of a decision.
			if !citedPage.MatchString(word) && !namePattern.MatchString(word) {
				words[name] = append(words[name], word)
			}
		}
	}
	return words
}

// Every repository path and every name such as commitlog.Log.Read exists that a page puts in backquotes, or that a doc.go has.
// For a name, it is enough that each of its parts is a word in the source of a package with that name.
func TestPagesNameExistingCode(t *testing.T) {
	sources := map[string][]string{} // by the last element of the package path
	for name, source := range repositoryFiles(t, ".go") {
		pkg := path.Base(path.Dir(path.Join(module, name)))
		if !strings.HasSuffix(source, "package "+pkg+"\n") { // a file with only a package comment declares nothing
			sources[pkg] = append(sources[pkg], source)
		}
	}
	for name, spans := range codeWords(t) {
		for _, span := range spans {
			if repositoryPath.MatchString(span) && !existsInRepository(span) {
				t.Errorf("%s names %s, which does not exist", name, span)
			}
			m := qualifiedName.FindStringSubmatch(span)
			if m == nil || sources[m[1]] == nil {
				continue
			}
			for part := range strings.SplitSeq(m[2][1:], ".") {
				word := regexp.MustCompile(part + `\b`)
				if !slices.ContainsFunc(sources[m[1]], word.MatchString) {
					t.Errorf("%s names %s, but package %s has no %s", name, span, m[1], part)
				}
			}
		}
	}
}
