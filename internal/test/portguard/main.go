// Command portguard runs a program while it holds some addresses, as a user's own node would. It fails if the program
// fails, or if a connection or a datagram reaches one of the addresses.
//
//	portguard :7070,:7946 go test ./...
package main

import (
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/base/netstack"
)

const (
	// readTime is how long the guard waits for the first bytes of a connection, and for contacts after the program's end.
	readTime = time.Second
	// shownBytes of a contact are logged, to help find its test.
	shownBytes = 200
)

var errContacted = errors.New("tests have contacted addresses that belong to the user")

func main() {
	log.SetPrefix("portguard: ")
	if len(os.Args) < 3 {
		log.Fatal("usage: portguard ADDRESS,ADDRESS PROGRAM [ARGUMENTS]")
	}
	cmd := exec.Command(os.Args[2], os.Args[3:]...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	if err := run(strings.Split(os.Args[1], ","), cmd.Run); err != nil {
		log.Fatal(err)
	}
}

// A guard counts the contacts at its sockets.
type guard struct {
	sockets  []io.Closer
	readers  sync.WaitGroup
	contacts atomic.Int64
}

// run holds the addresses while program runs.
func run(addresses []string, program func() error) (err error) {
	var g guard
	defer func() { err = errors.Join(err, g.stop()) }()
	for _, addr := range addresses {
		if err := errors.Join(g.listenTCP(addr), g.listenUDP(addr)); err != nil {
			return err
		}
	}
	return program()
}

func (g *guard) listenTCP(addr string) error {
	l, err := netstack.Listen("tcp", addr)
	if err != nil {
		return err
	}
	g.sockets = append(g.sockets, l)
	g.readers.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			// The connection counts even if it sends nothing.
			_ = conn.SetDeadline(time.Now().Add(readTime))
			first := make([]byte, shownBytes)
			n, _ := conn.Read(first)
			g.record(conn.LocalAddr(), first[:n])
			_ = conn.Close()
		}
	})
	return nil
}

func (g *guard) listenUDP(addr string) error {
	conn, err := netstack.ListenPacket("udp", addr)
	if err != nil {
		return err
	}
	g.sockets = append(g.sockets, conn)
	g.readers.Go(func() {
		for {
			first := make([]byte, shownBytes)
			n, _, err := conn.ReadFrom(first)
			if err != nil {
				return
			}
			g.record(conn.LocalAddr(), first[:n])
		}
	})
	return nil
}

func (g *guard) record(at net.Addr, first []byte) {
	g.contacts.Add(1)
	log.Printf("%s %s received %q", at.Network(), at, first)
}

// stop reads what has already arrived, closes the sockets, and returns an error if there was a contact.
func (g *guard) stop() error {
	time.Sleep(readTime)
	for _, s := range g.sockets {
		_ = s.Close() // nothing was written
	}
	g.readers.Wait()
	if n := g.contacts.Load(); n > 0 {
		return fmt.Errorf("%w, %d times: give each command the address of the test's own node", errContacted, n)
	}
	return nil
}
