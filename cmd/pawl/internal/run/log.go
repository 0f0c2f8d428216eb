package run

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/internal/server"
)

// NewJSONLog returns a logger that writes one JSON object per line.
func NewJSONLog(w io.Writer, level slog.Level) *slog.Logger {
	return slog.New(slog.NewJSONHandler(w, &slog.HandlerOptions{Level: level, ReplaceAttr: readableAttr}))
}

// readableAttr formats ids, addresses and durations as in the text format. JSON would show their internal fields.
func readableAttr(_ []string, a slog.Attr) slog.Attr {
	if kind := a.Value.Kind(); kind == slog.KindDuration || kind == slog.KindAny {
		return slog.String(a.Key, a.Value.String())
	}
	return a
}

// routeToLog sends the output that normally bypasses the logger through it: fatal errors, and the lines that
// libraries such as net/http write to the standard logger.
func routeToLog(log *slog.Logger, opts *server.Options) {
	slog.SetDefault(log)
	opts.Stderr = errorLines{log}
	opts.Exit = func(code int, reason string) {
		LogExit(log, code, reason)
		os.Exit(code)
	}
}

// LogExit logs the exit code and the reason why the process ends.
func LogExit(log *slog.Logger, code int, reason string) {
	log.Error("exiting", "code", code, "err", reason)
}

// errorLines logs each write as an error.
type errorLines struct{ log *slog.Logger }

// Write logs p.
func (w errorLines) Write(p []byte) (int, error) {
	w.log.Error("fatal error", "err", strings.TrimPrefix(strings.TrimSpace(string(p)), "pawl: "))
	return len(p), nil
}

// LogsJSON reports whether cmd is a server with JSON logs. It also works after an invalid flag or setting.
func LogsJSON(cmd *cobra.Command, args []string) bool {
	if cmd == nil || cmd.CommandPath() != "pawl server" {
		return false
	}
	cfg := server.Defaults()
	if file := cli.FlagText(cmd, "config"); file != "" {
		_ = cfg.File(file) // the caller reports the error
	}
	format := cli.Env("PAWL_LOG_FORMAT", cfg.LogFormat)
	for i, arg := range args {
		if value, ok := strings.CutPrefix(arg, "--log-format="); ok {
			format = value
		} else if arg == "--log-format" && i+1 < len(args) {
			format = args[i+1]
		}
	}
	return format == "json"
}

func newLog(cmd *cobra.Command, level, format string) (*slog.Logger, error) {
	var l slog.Level
	if err := l.UnmarshalText([]byte(level)); err != nil {
		return nil, &server.ConfigError{Setting: "log_level", Origin: "flags, environment or file", Problem: fmt.Sprintf("%q is not debug, info, warn or error", level)}
	}
	if format == "json" {
		return NewJSONLog(cmd.ErrOrStderr(), l), nil
	}
	return slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), &slog.HandlerOptions{Level: l})), nil
}
