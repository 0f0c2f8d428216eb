package work

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
)

const (
	// progressWidth lets the bar and its counts fit on a narrow terminal.
	progressWidth = 24
	// eraseLine moves the cursor to the start of its line, and erases that line.
	eraseLine = "\r\x1b[K"
)

// progressBar shows how much of a selection has been processed, on the last line of a terminal. Call clear before
// printing anything else. The zero value prints nothing.
type progressBar struct {
	out       io.Writer
	selection *selection
	shown     string
}

// newProgressBar returns the zero value unless standard error is a terminal and the output is a table.
func newProgressBar(g *cli.Globals, cmd *cobra.Command, s *selection) progressBar {
	if g.JSON() || !cli.SupportsEscapes(cmd.ErrOrStderr()) {
		return progressBar{}
	}
	return progressBar{out: cli.Unfiltered(cmd.ErrOrStderr()), selection: s}
}

// start draws the bar, and counts the selection in the background, so that a slow count delays no work. The returned
// function ends the count and removes the bar.
func (p *progressBar) start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	if s := p.selection; s != nil && s.count != nil {
		wg.Go(func() { s.total.CompareAndSwap(0, max(s.count(ctx), 0)) })
	}
	p.draw("", 0)
	return func() {
		cancel()
		wg.Wait()
		p.clear()
	}
}

// draw shows the number of processed executions after a prefix. It omits the bar while the total is unknown.
func (p *progressBar) draw(prefix string, done int) {
	if p.out == nil {
		return
	}
	text := cli.Count(done, "execution") + " so far"
	if total := int(p.selection.total.Load()); total > 0 {
		total = max(total, done) // Older executions may have started to match.
		text = fmt.Sprintf("[%-*s] %d of %d", progressWidth, strings.Repeat("=", progressWidth*done/total), done, total)
	} else if done == 0 {
		prefix, text = "", "selecting executions"
	}
	if text = prefix + text; text != p.shown {
		p.shown = text
		fmt.Fprint(p.out, eraseLine+text+" ")
	}
}

// clear removes the bar until the next draw. The receiver may be nil.
func (p *progressBar) clear() {
	if p != nil && p.shown != "" {
		fmt.Fprint(p.out, eraseLine)
		p.shown = ""
	}
}
