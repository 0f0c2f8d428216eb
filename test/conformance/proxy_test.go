//go:build unix

package conformance_test

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"strings"
	"sync"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// lossyProxy forwards a worker's requests to the nodes. It breaks the Work stream instead of delivering
// the first response to each advance.
type lossyProxy struct {
	address string
	seen    sync.Map // the responses that were lost, by their content
	lost    atomic.Int32
}

func (r *run) startLossyProxy() *lossyProxy {
	p := &lossyProxy{}
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	protocols.SetHTTP2(r.nginx != nil)
	transport := &http.Transport{Protocols: protocols, DisableCompression: true, TLSClientConfig: &tls.Config{RootCAs: r.roots}}
	var requests atomic.Int32
	server := httptest.NewUnstartedServer(&httputil.ReverseProxy{
		Transport: transport, FlushInterval: -1, ErrorLog: log.New(io.Discard, "", 0),
		Rewrite: func(req *httputil.ProxyRequest) {
			req.Out.URL.Scheme, req.Out.URL.Host = r.scheme(), r.addresses[int(requests.Add(1))%len(r.addresses)]
			// If a node dies before its response headers, the transport closes the body and waits for its pending read.
			// ReverseProxy's own body ignores that close, so the stream of an idle worker would never fail.
			if req.Out.Body != nil {
				req.Out.Body = req.In.Body
			}
			req.Out.Header.Del("Grpc-Accept-Encoding")
			req.Out.Header.Del("Connect-Accept-Encoding")
		},
		ModifyResponse: func(resp *http.Response) error {
			if strings.HasSuffix(resp.Request.URL.Path, "/Work") {
				resp.Body = &lossyStream{ReadCloser: resp.Body, proxy: p}
			}
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusServiceUnavailable) },
	})
	server.Config.Protocols = protocols
	server.Start()
	r.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
		transport.CloseIdleConnections()
	})
	p.address = server.URL
	return p
}

// loses reports whether the message has the first response to an advance.
func (p *lossyProxy) loses(message *apiv1.WorkResponse) bool {
	for _, result := range message.Results {
		if result.Advance == nil {
			continue
		}
		content := fmt.Sprint(result.Advance.Released)
		for _, receipt := range result.Advance.Calls {
			content += fmt.Sprint(" ", receipt.Id)
		}
		if _, again := p.seen.LoadOrStore(content, true); !again {
			p.lost.Add(1)
			return true
		}
	}
	return false
}

// lossyStream reads the messages of gRPC or Connect, which both have a flag byte and a length.
type lossyStream struct {
	io.ReadCloser
	proxy   *lossyProxy
	pending bytes.Buffer
}

func (s *lossyStream) Read(p []byte) (int, error) {
	const headerSize = 5
	if s.pending.Len() == 0 {
		if _, err := io.CopyN(&s.pending, s.ReadCloser, headerSize); err != nil {
			return 0, err
		}
		if _, err := io.CopyN(&s.pending, s.ReadCloser, int64(binary.BigEndian.Uint32(s.pending.Bytes()[1:]))); err != nil {
			return 0, err
		}
		var message apiv1.WorkResponse
		if frame := s.pending.Bytes(); frame[0] == 0 && proto.Unmarshal(frame[headerSize:], &message) == nil && s.proxy.loses(&message) {
			return 0, errors.New("the response is lost")
		}
	}
	return s.pending.Read(p)
}

// Close does not wait, because the transport waits for the worker's next message before it closes a stream.
func (s *lossyStream) Close() error {
	go s.ReadCloser.Close()
	return nil
}
