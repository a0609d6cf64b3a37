package envconfig

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/properties"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// The places at which the images look for mounted files.
const (
	apacheConfigFile    = "/mnt/shared/config/server.properties"
	confluentConfigFile = "/etc/kafka/kafka.properties" // written by Confluent's scripts, for kafka-storage
	secretsDir          = "/etc/kafka/secrets"
	bitnamiConfigDir    = "/opt/bitnami/kafka/config"
	bitnamiMountedDir   = "/bitnami/kafka/config"
)

const fileSizeMax = 16 << 20

func (t *translation) exists(name string) bool {
	_, err := t.fs.Stat(name)
	return err == nil
}

// readFile reads a file to its end, because the files of /proc have no size.
func (t *translation) readFile(name string) ([]byte, error) {
	f, err := t.fs.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.NewSectionReader(f, 0, fileSizeMax+1))
	if len(data) > fileSizeMax {
		return nil, fmt.Errorf("%s is larger than %d MiB", name, fileSizeMax>>20)
	}
	return data, err
}

// readSecret returns the text of a file without its last line ends.
func (t *translation) readSecret(name string) (string, error) {
	data, err := t.readFile(name)
	if err != nil {
		return "", err
	}
	text, err := textfile.Decode(data)
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return strings.TrimRight(string(text), "\r\n"), nil
}

// mountedDir returns the directory whose files Bitnami's image copies to its configuration directory.
func (t *translation) mountedDir() string {
	return cmp.Or(t.variables["KAFKA_MOUNTED_CONF_DIR"], bitnamiMountedDir)
}

// readConfigFile reads the file of the command line, or else a mounted server.properties.
func (t *translation) readConfigFile(in config.Input) (data []byte, err error) {
	t.fileName = in.Source
	switch {
	case in.Text != nil:
		data, err = textfile.ReadBytes(in.Text)
	case in.Source != "":
		data, err = textfile.ReadFileBytes(in.Source)
	default:
		data, err = t.readMountedFile()
	}
	text, _ := textfile.DecodeProperties(data) // package config reports the errors
	t.file = map[string]string{}
	for e, err := range properties.ParseText(string(text)) {
		if err == nil {
			t.file[e.Key] = strings.TrimSpace(e.Value)
		}
	}
	return data, err
}

func (t *translation) readMountedFile() (data []byte, _ error) {
	bitnami := path.Join(t.mountedDir(), "server.properties")
	for _, name := range []string{apacheConfigFile, bitnami, path.Join(bitnamiConfigDir, "server.properties")} {
		text, err := t.readFile(name)
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case t.fileName != "":
			t.warn(name, "this file is not read, because %s exists", t.fileName)
		case err != nil:
			return nil, fmt.Errorf("cannot read the mounted configuration: %w", err)
		default:
			data, t.fileName, t.fileWins = text, name, name == bitnami
		}
	}
	return data, nil
}

// readFileVariables replaces each NAME_FILE by NAME, with the file's contents as its value. It does so for Bitnami's
// variables, and for every key, so that any secret can be kept out of the environment.
func (t *translation) readFileVariables() {
	for _, name := range t.names() {
		base, ok := strings.CutSuffix(name, "_FILE")
		if !ok || isKey(keyOf(name)) || isImageVariable(name) || !isKey(keyOf(base)) && !isImageVariable(base) {
			continue
		}
		file := t.variables[name]
		delete(t.variables, name)
		if file == "" {
			continue
		}
		value, err := t.readSecret(file)
		if errors.Is(err, fs.ErrNotExist) && !filepath.IsAbs(file) && !path.IsAbs(file) { // the value may be the secret itself
			err = errors.New("want the path of a file that exists")
		}
		if err != nil {
			t.fail(name, "%v", err)
			continue
		}
		if other := t.variables[base]; other != "" && other != value {
			t.warn(base+", "+name, "these variables have different values; using %s", name)
		}
		t.variables[base], t.fromFile[base] = value, true
	}
}
