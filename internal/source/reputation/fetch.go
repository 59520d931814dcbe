package reputation

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"time"
)

// Bounds of one read.
const (
	maxBytes     = 16 << 20 // packed, and unpacked
	maxRedirects = 5
	fetchTimeout = 30 * time.Second
)

var (
	errTooLarge  = fmt.Errorf("the source has more than %d MiB", maxBytes>>20)
	errCutOff    = errors.New("the source is cut off or damaged")
	errRedirects = fmt.Errorf("the server redirects more than %d times", maxRedirects)
	errDowngrade = errors.New("the server redirects from https to http")
)

func newClient() *http.Client {
	return &http.Client{
		Timeout:   fetchTimeout,
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, MaxResponseHeaderBytes: 64 << 10},
		CheckRedirect: func(next *http.Request, via []*http.Request) error {
			next.Header.Del("Referer") // the query of the URL may hold a key
			switch {
			case len(via) > maxRedirects:
				return errRedirects
			case via[len(via)-1].URL.Scheme == "https" && next.URL.Scheme != "https":
				return errDowngrade
			}
			return nil
		},
	}
}

// fetch returns the content of the feed's source, unpacked. Its errors quote neither URL nor content.
func (f *Feed) fetch(ctx context.Context, client *http.Client) (text []byte, err error) {
	if f.file != "" {
		text, err = readFile(f.file)
	} else {
		text, err = download(ctx, client, f.url)
	}
	if err != nil || !isGzip(text) {
		return text, err
	}
	r, err := gzip.NewReader(bytes.NewReader(text))
	if err == nil {
		text, err = readBounded(r)
	}
	if err != nil && !errors.Is(err, errTooLarge) {
		err = errCutOff
	}
	return text, err
}

func isGzip(text []byte) bool { return bytes.HasPrefix(text, []byte("\x1f\x8b")) }

func readBounded(r io.Reader) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(r, maxBytes+1))
	if len(text) > maxBytes {
		return nil, errTooLarge
	}
	return text, err
}

func readFile(path string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() { // opening a pipe may wait for ever
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // it was only read
	return readBounded(file)
}

func download(ctx context.Context, client *http.Client, address string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, withoutSecrets(err)
	}
	req.Header.Set("User-Agent", "weir")
	resp, err := client.Do(req)
	if err != nil {
		return nil, withoutSecrets(err)
	}
	defer func() { _ = resp.Body.Close() }() // it was only read
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the server answers %d %s", resp.StatusCode, http.StatusText(resp.StatusCode))
	}
	text, err := readBounded(resp.Body)
	if err != nil {
		return nil, withoutSecrets(err)
	}
	// If only the end of the connection ends the body, the last line may be a part of an address.
	unframed := resp.ProtoMajor == 1 && resp.ContentLength < 0 && len(resp.TransferEncoding) == 0 && !resp.Uncompressed
	if unframed && !isGzip(text) && len(text) > 0 && text[len(text)-1] != '\n' && text[len(text)-1] != '}' {
		return nil, errCutOff
	}
	return text, nil
}

// withoutSecrets returns the cause of an error of package http, whose own text may quote the URL or the answer.
func withoutSecrets(err error) error {
	for _, own := range []error{errTooLarge, errRedirects, errDowngrade} {
		if errors.Is(err, own) {
			return own
		}
	}
	if cause, ok := errors.AsType[*net.OpError](err); ok {
		return cause
	}
	if cause, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return cause
	}
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("the download takes more than %v", fetchTimeout)
	case errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, io.EOF), errors.Is(err, gzip.ErrChecksum):
		return errCutOff
	}
	return errors.New("the server's answer cannot be read: check the scheme and port of url, and the proxy")
}
