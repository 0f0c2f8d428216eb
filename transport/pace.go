package transport

import (
	"net/http"
	"time"

	"github.com/pawlhq/pawl/transport/internal/wire"
)

// readTime bounds how long a client may leave what it is sent unread. Streams of those that
// never read would hold what waits for them for ever.
const readTime = 30 * time.Second

// paced is an answer whose client has to go on reading.
type paced struct {
	http.ResponseWriter
	late *time.Timer // cuts off a client that does not read
}

// pace gives an answer of which each part has to be read in time. Whoever calls stops it.
func pace(w http.ResponseWriter) *paced {
	control := http.NewResponseController(w)
	p := &paced{ResponseWriter: w, late: time.AfterFunc(readTime, func() { _ = control.SetWriteDeadline(time.Unix(1, 0)) })}
	p.late.Stop()
	return p
}

// Write sends b. It fails if the client takes more than readTime for wire.ProgressBytes.
func (p *paced) Write(b []byte) (written int, err error) {
	defer p.late.Stop()
	for {
		p.late.Reset(readTime)
		n, err := p.ResponseWriter.Write(b[written:min(len(b), written+wire.ProgressBytes)])
		if written += n; err != nil || written == len(b) {
			return written, err
		}
	}
}

// Flush sends what is left.
func (p *paced) Flush() {
	p.late.Reset(readTime)
	defer p.late.Stop()
	_ = http.NewResponseController(p.ResponseWriter).Flush() // the next write tells
}

// Unwrap is for http.ResponseController.
func (p *paced) Unwrap() http.ResponseWriter { return p.ResponseWriter }
