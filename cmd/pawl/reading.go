package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/charset"
	"github.com/pawlhq/pawl/transport/document"
)

const (
	// maxPayload is what a server takes as an input or an output.
	maxPayload = fsm.MaxPayload
	// maxFile is what is read of a file: one may hold many documents.
	maxFile = 64 << 20
	// standardInput stands where the name of a file does.
	standardInput = "-"
)

// contentError says what is wrong with a file that can be read.
type contentError struct {
	file  string
	cause error
}

func (e *contentError) Error() string { return e.file + ": " + e.cause.Error() }
func (e *contentError) Unwrap() error { return e.cause }

// ExitCode is that of what is refused.
func (e *contentError) ExitCode() int { return exitRefused }

var errEmpty = errors.New("is empty")

// readText gives the text of a file, or of standard input for -, however it was saved. One
// without any text is refused: whatever was to write it has failed. What is wrong with the
// text is a contentError.
func readText(cmd *cobra.Command, name string, most int) ([]byte, error) {
	in := cmd.InOrStdin()
	if name != standardInput {
		f, err := os.Open(name)
		if err != nil {
			return nil, &usageError{err}
		}
		defer f.Close()
		in = f
	}
	text, err := textIn(in, most)
	var unread *os.PathError
	switch {
	case errors.As(err, &unread):
		return nil, &usageError{err}
	case err != nil:
		return nil, &contentError{titleOf(name), err}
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

// titleOf is a file as messages name it.
func titleOf(name string) string {
	if name == standardInput {
		return "standard input"
	}
	return name
}

// readDocument gives the document of a file, JSON or YAML, as JSON.
func readDocument(cmd *cobra.Command, name string) (string, error) {
	text, err := readText(cmd, name, maxFile)
	if err != nil {
		return "", err
	}
	source, err := document.JSON(text)
	if ext := strings.ToLower(filepath.Ext(name)); err != nil && (ext == ".yaml" || ext == ".yml") && bytes.ContainsAny(bytes.TrimSpace(text)[:1], "{[") {
		// YAML in flow style looks like broken JSON. The document marker keeps the line numbers.
		source, err = document.JSON(append([]byte("--- "), text...))
	}
	if err != nil {
		return "", &contentError{titleOf(name), err}
	}
	return string(source), nil
}

// expandDirectories replaces each directory in a list of files with the JSON and YAML files directly in it.
func expandDirectories(names []string) (files []string, _ error) {
	for _, name := range names {
		if info, err := os.Stat(name); err != nil || !info.IsDir() || name == standardInput {
			files = append(files, name) // reading it reports any error
			continue
		}
		entries, err := os.ReadDir(name)
		if err != nil {
			return nil, &usageError{err}
		}
		before := len(files)
		for _, e := range entries {
			ext := strings.ToLower(filepath.Ext(e.Name()))
			if !e.IsDir() && !strings.HasPrefix(e.Name(), ".") && (ext == ".json" || ext == ".yaml" || ext == ".yml") {
				files = append(files, filepath.Join(name, e.Name()))
			}
		}
		if len(files) == before {
			return nil, usagef("%s: the directory contains no .json, .yaml or .yml file", name)
		}
	}
	return files, nil
}

// payload reads a JSON argument: the text itself, @file, or - for standard input.
func payload(cmd *cobra.Command, field, arg string) (string, error) {
	name, isFile := strings.CutPrefix(arg, "@")
	if !isFile && arg != standardInput {
		if len(bytes.TrimSpace([]byte(arg))) == 0 {
			return "", &contentError{field, fmt.Errorf("%w; write {} for an empty object", errEmpty)}
		}
		if err := document.Check([]byte(arg)); err != nil {
			if _, missing := os.Stat(arg); missing == nil || strings.HasSuffix(arg, ".json") {
				err = fmt.Errorf("%w; to read a file, write @%s", err, arg)
			}
			return "", &contentError{field, err}
		}
		return arg, nil
	}
	text, err := readText(cmd, name, maxPayload)
	if err == nil {
		if fault := document.Check(text); fault != nil {
			err = &contentError{titleOf(name), fault}
		}
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", field, err)
	}
	return string(text), nil
}

// value is the argument behind a name, or standard input without the line break at its end.
func value(cmd *cobra.Command, args []string) (string, error) {
	if len(args) == 2 {
		return args[1], nil
	}
	text, err := readText(cmd, standardInput, maxPayload)
	if errors.Is(err, errEmpty) {
		return "", usagef("no value: pass it as an argument or on standard input")
	}
	return strings.TrimSuffix(strings.TrimSuffix(string(text), "\n"), "\r"), err
}

// checkEncoding refuses arguments that a terminal has sent in another encoding than UTF-8: no
// server takes them, and says less.
func checkEncoding(args []string) error {
	for i, a := range args {
		if !utf8.ValidString(a) {
			return usagef("argument %d, %q, is not valid UTF-8; set the terminal to UTF-8, or put the text in a file", i+1, a)
		}
	}
	return nil
}
