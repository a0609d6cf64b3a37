package decode

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// schemaFiles lists the schema files by kind.
type schemaFiles struct {
	avro, proto, descriptorSets []string
	folders                     []string // as given; they are the roots of .proto imports
	seen                        map[string]bool
}

// findSchemaFiles lists the given files, and the schema files in the given folders and their subfolders.
func findSchemaFiles(paths []string) (*schemaFiles, error) {
	files := &schemaFiles{seen: map[string]bool{}}
	for _, path := range paths {
		info, err := os.Stat(path)
		switch {
		case err != nil:
			return nil, fmt.Errorf("cannot read schemas: %w", err)
		case info.IsDir():
			err = files.addFolder(path)
		default:
			err = files.addFile(path)
		}
		if err != nil {
			return nil, err
		}
	}
	return files, nil
}

// listFor returns the list for a file's extension, or nil.
func (f *schemaFiles) listFor(path string) *[]string {
	switch strings.ToLower(filepath.Ext(path)) {
	case ".avsc":
		return &f.avro
	case ".proto":
		return &f.proto
	case ".desc", ".dsc", ".pb", ".binpb", ".protoset", ".fds":
		return &f.descriptorSets
	}
	return nil
}

func (f *schemaFiles) add(list *[]string, path string) {
	if id := fileIdentity(path); !f.seen[id] {
		f.seen[id] = true
		*list = append(*list, path)
	}
}

// addFile adds a file that the user named. With an unknown extension, the contents decide its kind.
func (f *schemaFiles) addFile(path string) error {
	list := f.listFor(path)
	if list == nil {
		data, err := textfile.ReadFileBytes(path)
		if err != nil {
			return err
		}
		text, _ := textfile.DecodeASCII(data) // loading the schema reports another encoding
		if _, err := parseDescriptorSet(data); err == nil {
			list = &f.descriptorSets
		} else if startsLikeAvro(string(text)) {
			list = &f.avro
		} else {
			return fmt.Errorf("%s: not an Avro schema (.avsc), a .proto file or a Protobuf descriptor set", path)
		}
	}
	f.add(list, path)
	return nil
}

// startsLikeAvro reports whether a JSON object, array or string follows the comments that Java's Avro library allows.
func startsLikeAvro(text string) bool {
	for {
		text = strings.TrimSpace(text)
		switch {
		case strings.HasPrefix(text, "//"):
			_, text, _ = strings.Cut(text, "\n")
		case strings.HasPrefix(text, "/*"):
			_, text, _ = strings.Cut(text[2:], "*/")
		default:
			return strings.IndexAny(text, `{["`) == 0
		}
	}
}

// addFolder skips hidden files and folders, such as .git, the "._" files of macOS and the "..data" of a Kubernetes
// volume.
func (f *schemaFiles) addFolder(folder string) error {
	f.folders = append(f.folders, folder)
	found := false
	// The trailing separator makes WalkDir follow the folder if it is a symbolic link.
	root := filepath.Clean(folder) + string(filepath.Separator)
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return fmt.Errorf("cannot read schemas: %w", err)
		case path != root && strings.HasPrefix(entry.Name(), "."):
			if entry.IsDir() {
				return fs.SkipDir
			}
		case f.listFor(path) != nil && isRegularFile(path):
			found = true
			f.add(f.listFor(path), path)
		}
		return nil
	})
	if err == nil && !found {
		return fmt.Errorf("%s: the folder has no .avsc file, .proto file or Protobuf descriptor set", folder)
	}
	return err
}

func isRegularFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// fileIdentity returns the same string for all paths of a file.
func fileIdentity(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		path = abs
	}
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	return path
}
