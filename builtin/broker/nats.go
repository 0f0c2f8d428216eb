package broker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"

	"github.com/pawlhq/pawl/builtin/web"
	"github.com/pawlhq/pawl/fsm/def"
)

// brokerPause is the time between two tries to connect, while a message waits.
const brokerPause = 250 * time.Millisecond

// lookWithin bounds the question what a stream has under an id.
const lookWithin = 2 * time.Second

// natsLink is a link to a NATS server, or to the JetStream of one.
type natsLink struct {
	url      string
	options  []nats.Option
	dialer   *dialer
	refusals *refusals
	stream   bool
	conn     chan *nats.Conn // holds the connection, nil before there is one; who takes it has it alone
}

func newNATS(c def.Configuration, p web.Policy) (*natsLink, error) {
	certified, err := secured(c)
	if err != nil {
		return nil, err
	}
	for one := range strings.SplitSeq(c.Text("url"), ",") {
		if u, err := url.Parse(strings.TrimSpace(one)); err != nil || u.Host == "" {
			return nil, errors.New("url is not a valid address: a secret may be missing") // the cause would repeat it
		}
	}
	n := &natsLink{url: c.Text("url"), dialer: newDialer(p, nil), refusals: newRefusals(), stream: c.Flag("jetStream"),
		conn: make(chan *nats.Conn, 1)}
	n.conn <- nil
	n.options = []nats.Option{
		nats.Name("pawl"), nats.SetCustomDialer(n.dialer), nats.MaxReconnects(-1), nats.ReconnectWait(brokerPause),
		nats.ReconnectBufSize(-1), // a message that waits in memory is not published
		nats.ErrorHandler(n.refusals.hear), nats.PermissionErrOnSubscribe(true),
	}
	if strings.HasPrefix(n.url, "tls:") || c.Text("caCertificate") != "" || c.Text("clientCertificate") != "" {
		n.options = append(n.options, nats.Secure(certified))
	}
	if user := c.Text("username"); user != "" {
		n.options = append(n.options, nats.UserInfo(user, c.Text("password")))
	}
	if token := c.Text("token"); token != "" {
		n.options = append(n.options, nats.Token(token))
	}
	if creds := c.Text("credentials"); creds != "" {
		login, err := identified([]byte(creds))
		if err != nil {
			return nil, err
		}
		n.options = append(n.options, login)
	}
	return n, nil
}

// identified logs in by what a file of credentials holds, or by the seed of an nkey alone.
func identified(creds []byte) (nats.Option, error) {
	pair, err := nkeys.ParseDecoratedUserNKey(creds)
	if err != nil {
		return nil, errors.New("credentials contain no user seed: use the contents of a .creds file or an nkey seed")
	}
	if bytes.Contains(creds, []byte("JWT")) {
		return nats.UserCredentialBytes(creds), nil
	}
	public, err := pair.PublicKey()
	return nats.Nkey(public, pair.Sign), err
}

// connected gives the connection, and waits for one until ctx ends.
func (n *natsLink) connected(ctx context.Context) (*nats.Conn, error) {
	var c *nats.Conn
	select {
	case c = <-n.conn:
	case <-ctx.Done():
		return nil, n.dialer.because(ctx.Err())
	}
	defer func() { n.conn <- c }()
	for {
		if c != nil && c.IsClosed() {
			c = nil
		}
		var err error
		var network net.Error
		if c == nil {
			if c, err = nats.Connect(n.url, n.options...); err == nil {
				_ = c.FlushWithContext(ctx) // behind the first answer comes how large messages may be
			}
		}
		switch {
		case c != nil && c.IsConnected():
			n.dialer.note(ctx, nil)
			return c, nil
		case errors.Is(err, nats.ErrNoServers): // the dialer knows why
		case err != nil && (!errors.As(err, &network) || hopeless(err) || errors.Is(err, nats.ErrTLS)):
			return nil, refused(err)
		case err != nil && !network.Timeout():
			n.dialer.note(ctx, err)
		}
		select {
		case <-time.After(brokerPause):
		case <-ctx.Done():
			return nil, n.dialer.because(ctx.Err())
		}
	}
}

// refused tells a refused login from other reasons that no time heals.
func refused(err error) error {
	for _, login := range []error{nats.ErrAuthorization, nats.ErrAuthExpired, nats.ErrAuthRevoked, nats.ErrAccountAuthExpired, nats.ErrNkeysNotSupported} {
		if errors.Is(err, login) {
			return fmt.Errorf("login refused: %w", err)
		}
	}
	if errors.Is(err, nats.ErrTLS) {
		return fmt.Errorf("%w: the server may require a client certificate", err)
	}
	return err
}

func (n *natsLink) publish(ctx context.Context, subject string, m Message) error {
	msg := nats.NewMsg(subject)
	msg.Data = m.Body
	for name, value := range m.Headers {
		msg.Header.Set(name, value)
	}
	msg.Header.Set(headerID, m.ID)
	msg.Header.Set(nats.MsgIdHdr, m.ID)
	if m.Made != 0 {
		msg.Header.Set(headerMade, strconv.FormatInt(m.Made, 10))
	}
	if m.Index > 0 {
		msg.Header.Set(headerIndex, strconv.FormatUint(m.Index, 10))
	}
	for {
		c, err := n.connected(ctx)
		if err == nil {
			err = n.send(ctx, c, msg)
		}
		var said *jetstream.APIError
		switch {
		case err == nil:
			return nil
		case errors.Is(err, nats.ErrMaxPayload), errors.As(err, &said) && said.ErrorCode == tooLargeForStream:
			return fmt.Errorf("subject %s: %w: %w", subject, ErrTooLarge, err)
		case ctx.Err() != nil || !errors.Is(err, nats.ErrReconnectBufExceeded) && !errors.Is(err, nats.ErrConnectionClosed) && !errors.Is(err, nats.ErrDisconnected):
			return fmt.Errorf("subject %s: %w", subject, err)
		}
	}
}

// tooLargeForStream is what a JetStream says of a message above its max_msg_size.
const tooLargeForStream jetstream.ErrorCode = 10054

// send returns when the server has the message, or its JetStream has stored it.
func (n *natsLink) send(ctx context.Context, c *nats.Conn, msg *nats.Msg) error {
	asking, end := n.refusals.ask(ctx, msg.Subject)
	defer end()
	err := n.hand(asking, c, msg)
	if refused := notPermitted(asking); refused != nil {
		return refused
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return n.refusals.because(err)
	}
	return err
}

func (n *natsLink) hand(ctx context.Context, c *nats.Conn, msg *nats.Msg) error {
	if !n.stream {
		err := c.PublishMsg(msg)
		if err == nil {
			err = c.FlushWithContext(ctx)
		}
		n.refusals.settle(ctx, c)
		return err
	}
	js, err := jetstream.New(c)
	if err != nil {
		return err
	}
	ack, err := js.PublishMsg(ctx, msg)
	if errors.Is(err, jetstream.ErrNoStreamResponse) || errors.Is(err, nats.ErrNoResponders) {
		return errors.New("no JetStream stream covers this subject: create one")
	}
	if err != nil || !ack.Duplicate || n.has(ctx, c, ack, msg) {
		return err
	}
	// Another sink or another cluster has used the id: a stream looks at all of its subjects.
	own := *msg
	own.Header = maps.Clone(msg.Header)
	own.Header.Set(nats.MsgIdHdr, msg.Header.Get(nats.MsgIdHdr)+"@"+msg.Header.Get(headerMade)+"/"+msg.Subject)
	_, err = js.PublishMsg(ctx, &own)
	return err
}

// has says whether what a stream takes for a repeat is one. It says no where it may not
// look: better twice than never.
func (n *natsLink) has(ctx context.Context, c *nats.Conn, ack *jetstream.PubAck, msg *nats.Msg) bool {
	ctx, cancel := context.WithTimeout(ctx, lookWithin)
	defer cancel()
	ctx, end := n.refusals.ask(ctx, "$JS.API.STREAM.MSG.GET."+ack.Stream)
	defer end()
	js, err := c.JetStream()
	if err != nil {
		return false
	}
	first, err := js.GetMsg(ack.Stream, ack.Sequence, nats.Context(ctx))
	return err == nil && first.Subject == msg.Subject && first.Header.Get(headerMade) == msg.Header.Get(headerMade)
}

func (n *natsLink) check(ctx context.Context) error {
	c, err := n.connected(ctx)
	if err != nil {
		return err
	}
	if !n.stream {
		return c.FlushWithContext(ctx)
	}
	js, err := jetstream.New(c)
	if err != nil {
		return err
	}
	asking, end := n.refusals.ask(ctx, "")
	defer end()
	_, err = js.AccountInfo(asking)
	if refused := notPermitted(asking); refused != nil {
		return refused
	}
	return err
}

func (n *natsLink) close() {
	c := <-n.conn
	if c != nil {
		c.Close()
	}
	n.conn <- nil
}
