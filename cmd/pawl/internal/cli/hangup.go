package cli

import (
	"context"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"
)

// SurviveHangup keeps the process running after SIGHUP, and logs each one, until stop is called.
//
// It also handles SIGPIPE, which would otherwise end the process at the next log line if the same hangup has
// ended the reader of its log. It does not use signal.Ignore, because child processes would inherit that.
func SurviveHangup(log *slog.Logger) (stop func()) {
	hangups, brokenPipes := make(chan os.Signal, 1), make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	signal.Notify(brokenPipes, syscall.SIGPIPE)
	var logging sync.WaitGroup
	logging.Go(func() {
		for range hangups {
			log.Warn("ignored SIGHUP; restart the node to apply new settings, or send SIGTERM to stop it")
		}
	})
	return func() {
		signal.Stop(hangups)
		close(hangups)
		logging.Wait()
		signal.Stop(brokenPipes)
	}
}

// UntilHangup returns a context that also ends at SIGHUP, unless the process ignores that signal, as under nohup.
func UntilHangup(ctx context.Context) (context.Context, context.CancelFunc) {
	if signal.Ignored(syscall.SIGHUP) {
		return context.WithCancel(ctx)
	}
	return signal.NotifyContext(ctx, syscall.SIGHUP)
}
