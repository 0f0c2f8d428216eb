// Package zone has the time zones of the IANA: those that are part of the program, and those
// of the machine where they are newer. Anyone may call it at the same time.
package zone

import (
	"archive/zip"
	"bytes"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"sync"
	"time"
)

// zoneinfo is what `make zones` writes.
//
//go:embed zoneinfo.zip
var zoneinfo []byte

// Variable is the name of the environment's variable that names a folder or a zip file with
// zone data, as for other programs.
const Variable = "ZONEINFO"

// folders are where systems keep zone data, the first that has some.
var folders = []string{"/usr/share/zoneinfo", "/usr/share/lib/zoneinfo", "/usr/lib/locale/TZ", "/etc/zoneinfo"}

const (
	// lookAfter is how long the machine's data is trusted to be what it was.
	lookAfter = time.Minute
	// maxData bounds the bytes of one zone: the longest has less than 4,000.
	maxData = 32 << 10
	// maxName bounds the name of a zone: the longest has 32 bytes.
	maxName = 64
)

// Data is zone data of one release.
type Data struct {
	Release string // such as 2026f
	From    string // where it lies: a path, or "built in"
	files   fs.FS
}

// BuiltIn gives the data that is part of the program.
var BuiltIn = sync.OnceValue(func() *Data {
	files, err := zip.NewReader(bytes.NewReader(zoneinfo), int64(len(zoneinfo)))
	if err != nil {
		panic("embedded time zone data: " + err.Error())
	}
	return &Data{Release: releaseOf(files), From: "built in", files: files}
})

// machine is what was found on this machine, and when.
var machine struct {
	sync.Mutex
	data *Data // nil when there is none that is newer
	at   time.Time
}

// Current gives the newest data that there is. That of the machine counts when it says its
// release; it is looked at once a minute, so an update needs no restart.
func Current() *Data {
	machine.Lock()
	defer machine.Unlock()
	if now := time.Now(); machine.at.IsZero() || now.Sub(machine.at) > lookAfter {
		machine.data, machine.at = newest(os.Getenv(Variable), folders), now
	}
	if machine.data != nil {
		return machine.data
	}
	return BuiltIn()
}

// newest finds data that is newer than what is built in: where an operator says, or else
// where systems keep it.
func newest(named string, folders []string) *Data {
	places := folders
	if named != "" {
		places = append([]string{named}, folders...)
	}
	best := BuiltIn()
	for _, place := range places {
		files := open(place)
		if files == nil {
			continue
		}
		if d := (&Data{Release: releaseOf(files), From: place, files: files}); Newer(d.Release, best.Release) {
			best = d
		}
	}
	if best == BuiltIn() {
		return nil
	}
	return best
}

// open gives the files of a folder or of a zip file, nil when there are none.
func open(place string) fs.FS {
	info, err := os.Stat(place)
	switch {
	case err != nil:
		return nil
	case info.IsDir():
		return os.DirFS(place)
	}
	packed, err := os.ReadFile(place)
	if err != nil {
		return nil
	}
	files, err := zip.NewReader(bytes.NewReader(packed), int64(len(packed)))
	if err != nil {
		return nil
	}
	return files
}

// releaseOf reads which release files are of, "" when they do not say. Linux has it in the
// first line of tzdata.zi, BSD and what is built in here in +VERSION.
func releaseOf(files fs.FS) string {
	for _, name := range []string{"+VERSION", "tzdata.zi"} {
		f, err := files.Open(name)
		if err != nil {
			continue
		}
		first := make([]byte, 32)
		n, _ := f.Read(first) // what is not there is no release
		_ = f.Close()
		line, _, _ := strings.Cut(string(first[:n]), "\n")
		line = strings.TrimSpace(strings.TrimPrefix(line, "# version "))
		if _, ok := Number(line); ok {
			return line
		}
	}
	return ""
}

// Number gives releases numbers that ascend with them: 2026f is 202606.
func Number(release string) (n uint32, ok bool) {
	if len(release) != 5 || release[4] < 'a' || release[4] > 'z' {
		return 0, false
	}
	for _, c := range []byte(release[:4]) {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = 10*n + uint32(c-'0')
	}
	return 100*n + uint32(release[4]-'a') + 1, true
}

// Newer reports whether a release came after another. One that is not known never did.
func Newer(a, b string) bool {
	x, _ := Number(a)
	y, _ := Number(b)
	return x > y
}

// ErrUnknown says that there is no zone of a name.
var ErrUnknown = errors.New("no such time zone")

// Read gives a zone as it is stored. What the machine's data leaves out, as old names are on
// some systems, is taken from what is built in.
func (d *Data) Read(name string) ([]byte, error) {
	if !fs.ValidPath(name) || len(name) > maxName || strings.HasPrefix(name, "posix") || strings.HasPrefix(name, "right") || name == "localtime" {
		return nil, ErrUnknown
	}
	raw, err := fs.ReadFile(d.files, name)
	if err == nil && len(raw) <= maxData && bytes.HasPrefix(raw, []byte("TZif")) {
		return raw, nil
	}
	if own := BuiltIn(); d != own {
		return own.Read(name)
	}
	return nil, ErrUnknown
}

// Load gives a zone by its name.
func (d *Data) Load(name string) (*time.Location, error) {
	raw, err := d.Read(name)
	if err != nil {
		return nil, err
	}
	return Parse(name, raw)
}

// Parse reads a zone as Read gives it.
func Parse(name string, raw []byte) (*time.Location, error) {
	at, err := time.LoadLocationFromTZData(name, raw)
	if err != nil {
		return nil, fmt.Errorf("time zone %s: %w", name, err)
	}
	return at, nil
}

// Named finds the name of a zone that was written with other letters, capital or small; ""
// when there is none.
func Named(name string) string {
	for _, f := range BuiltIn().files.(*zip.Reader).File {
		if strings.EqualFold(f.Name, name) {
			return f.Name
		}
	}
	return ""
}
