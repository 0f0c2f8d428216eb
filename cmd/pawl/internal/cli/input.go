package cli

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/charset"
	"github.com/pawlhq/pawl/transport/document"
)

const (
	// MaxPayload is what a server takes as an input or an output.
	MaxPayload = fsm.MaxPayload
	// maxFile is what is read of a file: one may hold many documents.
	maxFile = 64 << 20
	// StandardInput stands where the name of a file does.
	StandardInput = "-"
)

// ContentError says what is wrong with a file that can be read.
type ContentError struct {
	File  string
	Cause error
}

func (e *ContentError) Error() string { return e.File + ": " + e.Cause.Error() }
func (e *ContentError) Unwrap() error { return e.Cause }

// ExitCode returns ExitRefused.
func (e *ContentError) ExitCode() int { return ExitRefused }

var errEmpty = errors.New("is empty")

// ReadText returns the text of a file as UTF-8. The name - means standard input. Invalid text is a ContentError. So is
// an empty file, because the program that should have written it has probably failed.
func ReadText(cmd *cobra.Command, name string, most int) ([]byte, error) {
	in := cmd.InOrStdin()
	if name != StandardInput {
		f, err := os.Open(name)
		if err != nil {
			return nil, &UsageError{err}
		}
		defer f.Close()
		in = f
	}
	text, err := textIn(in, most)
	var unread *os.PathError
	switch {
	case errors.As(err, &unread):
		return nil, &UsageError{err}
	case err != nil:
		return nil, &ContentError{FileTitle(name), err}
	}
	return text, nil
}

func textIn(in io.Reader, most int) ([]byte, error) {
	raw, err := document.Read(in, most)
	if err != nil {
		return nil, err
	}
	text, err := charset.Text(raw)
	if err == nil && len(bytes.TrimSpace(text)) == 0 {
		err = errEmpty
	}
	return text, err
}

// FileTitle returns the name that messages use for a file.
func FileTitle(name string) string {
	if name == StandardInput {
		return "standard input"
	}
	return name
}

// ReadDocument reads a JSON or YAML file, and returns its document as JSON.
func ReadDocument(cmd *cobra.Command, name string) (string, error) {
	text, err := ReadText(cmd, name, maxFile)
	if err != nil {
		return "", err
	}
	source, err := document.JSON(text)
	if bytes.ContainsAny(bytes.TrimSpace(text)[:1], "{[") {
		// Flow-style YAML looks like invalid JSON, so the file extension selects the format.
		switch ext := strings.ToLower(filepath.Ext(name)); {
		case ext == ".json":
			source, err = text, document.Check(text)
		case err != nil && (ext == ".yaml" || ext == ".yml"):
			source, err = document.JSON(append([]byte("--- "), text...)) // The marker keeps the line numbers.
		}
	}
	if err != nil {
		return "", &ContentError{FileTitle(name), err}
	}
	return string(source), nil
}

// ExpandDirectories replaces each directory in a list of files with the JSON and YAML files directly in it.
func ExpandDirectories(names []string) (files []string, _ error) {
	for _, name := range names {
		if info, err := os.Stat(name); err != nil || !info.IsDir() || name == StandardInput {
			files = append(files, name) // reading it reports any error
			continue
		}
		entries, err := os.ReadDir(name)
		if err != nil {
			return nil, &UsageError{err}
		}
		before := len(files)
		for _, e := range entries {
			ext := strings.ToLower(filepath.Ext(e.Name()))
			if !e.IsDir() && !strings.HasPrefix(e.Name(), ".") && (ext == ".json" || ext == ".yaml" || ext == ".yml") {
				files = append(files, filepath.Join(name, e.Name()))
			}
		}
		if len(files) == before {
			return nil, Usagef("%s: the directory contains no .json, .yaml or .yml file", name)
		}
	}
	return files, nil
}

// ReadPayload reads a JSON argument: the text itself, @file, or - for standard input.
func ReadPayload(cmd *cobra.Command, field, arg string) (string, error) {
	name, isFile := strings.CutPrefix(arg, "@")
	if !isFile && arg != StandardInput {
		if len(bytes.TrimSpace([]byte(arg))) == 0 {
			return "", &ContentError{field, fmt.Errorf("%w; write {} for an empty object", errEmpty)}
		}
		if err := document.Check([]byte(arg)); err != nil {
			if _, missing := os.Stat(arg); missing == nil || strings.HasSuffix(arg, ".json") {
				err = fmt.Errorf("%w; to read a file, write @%s", err, arg)
			}
			return "", &ContentError{field, err}
		}
		return arg, nil
	}
	text, err := ReadText(cmd, name, MaxPayload)
	if err == nil {
		if fault := document.Check(text); fault != nil {
			err = &ContentError{FileTitle(name), fault}
		}
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", field, err)
	}
	return string(text), nil
}

// ReadWrappedPayload is like ReadPayload, but wraps a value that is not an object in {"result": VALUE}, as the SDKs and
// the console do. An object is never wrapped, so an argument that is already wrapped keeps its meaning.
func ReadWrappedPayload(cmd *cobra.Command, field, arg string) (string, error) {
	text, err := ReadPayload(cmd, field, arg)
	if value := strings.TrimSpace(text); err == nil && !strings.HasPrefix(value, "{") {
		return `{"result":` + value + "}", nil
	}
	return text, err
}

// ReadValue returns the argument after a name, or standard input without its final line break.
func ReadValue(cmd *cobra.Command, args []string) (string, error) {
	if len(args) == 2 {
		return args[1], nil
	}
	text, err := ReadText(cmd, StandardInput, MaxPayload)
	if errors.Is(err, errEmpty) {
		return "", Usagef("no value: pass it as an argument or on standard input")
	}
	return strings.TrimSuffix(strings.TrimSuffix(string(text), "\n"), "\r"), err
}

// CheckEncoding refuses arguments that a terminal has sent in another encoding than UTF-8: no
// server takes them, and says less.
func CheckEncoding(args []string) error {
	for i, a := range args {
		if !utf8.ValidString(a) {
			return Usagef("argument %d, %q, is not valid UTF-8; set the terminal to UTF-8, or put the text in a file", i+1, a)
		}
	}
	return nil
}

// InputIsTerminal reports whether the command's standard input is a terminal.
func InputIsTerminal(cmd *cobra.Command) bool {
	in, ok := cmd.InOrStdin().(*os.File)
	return ok && term.IsTerminal(int(in.Fd()))
}

// CanAsk reports whether a person sees a question and can answer it. Otherwise the caller counts as a script.
func CanAsk(g *Globals, cmd *cobra.Command) bool {
	return !g.JSON() && InputIsTerminal(cmd) && IsTerminal(cmd.ErrOrStderr())
}

// Ask prints a question and reports whether the user answers yes. It names any namespace other than the default one.
func Ask(cmd *cobra.Command, question string) (bool, error) {
	if name := selectedNamespace(cmd); IsOtherNamespace(name) {
		question = "in namespace " + name + ", " + question
	}
	fmt.Fprint(cmd.ErrOrStderr(), question+" [y/N] ")
	line, err := bufio.NewReader(io.LimitReader(cmd.InOrStdin(), maxAnswer)).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return false, err
	}
	answer := strings.ToLower(strings.TrimSpace(line))
	return answer == "y" || answer == "yes", nil
}

// maxAnswer bounds what is read as yes or no.
const maxAnswer = 100
