// Command distance stands between the regions of deploy/compose/regions.yml. It delays their traffic, which needs
// neither privileges nor the kernel's netem, and joins them with the commands that an operator would run.
//
// Each argument is INVITER,JOINER,ROUNDTRIP. A region's name is also its host name. All goroutines end with the process.
package main

import (
	"bytes"
	"fmt"
	"log"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// firstPort leads to the first region that is named, and the following ports to the others.
const firstPort = 7101

// A pair is two regions, the inviter first.
type pair struct {
	regions   []string
	roundTrip time.Duration
}

func main() {
	var pairs []pair
	var regions []string
	for _, arg := range os.Args[1:] {
		fields := strings.Split(arg, ",")
		roundTrip, err := time.ParseDuration(fields[len(fields)-1])
		if err != nil || len(fields) != 3 {
			log.Fatal("give each pair of regions like eu,us,80ms")
		}
		pairs, regions = append(pairs, pair{fields[:2], roundTrip}), append(regions, fields[:2]...)
	}
	ports := map[string]int{}
	for _, region := range regions {
		if ports[region] == 0 {
			port := firstPort + len(ports)
			ports[region] = port
			go func() { log.Fatal(serve(port, region, pairs)) }()
		}
	}
	for _, p := range pairs {
		for join(p, ports) != nil { // the command has printed why
			time.Sleep(time.Second)
		}
	}
	select {}
}

// join makes two regions peers. If they are peers already, their counts stay.
func join(p pair, ports map[string]int) error {
	weir := func(region string, args ...string) *exec.Cmd {
		cmd := exec.Command("/weir", "regions")
		cmd.Args = append(cmd.Args, args...)
		cmd.Args = append(cmd.Args, "--addr", region, "--name", region, "--address", fmt.Sprint("distance:", ports[region]))
		cmd.Stderr = os.Stderr
		return cmd
	}
	token, err := weir(p.regions[0], "invite").Output()
	if err != nil {
		return err
	}
	cmd := weir(p.regions[1], "join", "-", "--discard-counts")
	cmd.Stdin, cmd.Stdout = bytes.NewReader(token), os.Stdout
	return cmd.Run()
}

// serve forwards the connections of a port to a region.
func serve(port int, region string, pairs []pair) error {
	l, err := net.Listen("tcp", fmt.Sprint(":", port))
	if err != nil {
		return err
	}
	for {
		from, err := l.Accept()
		if err != nil {
			return err
		}
		go func() {
			delay := roundTrip(from, region, pairs) / 2
			to, err := net.DialTimeout("tcp", region+":7073", time.Second)
			if err != nil {
				_ = from.Close()
				return
			}
			go carry(to, from, delay)
			carry(from, to, delay)
		}()
	}
}

// roundTrip returns the round trip between a region and the one that a connection comes from.
func roundTrip(from net.Conn, region string, pairs []pair) time.Duration {
	host, _, _ := net.SplitHostPort(from.RemoteAddr().String())
	for _, p := range pairs {
		if i := slices.Index(p.regions, region); i >= 0 {
			if hosts, _ := net.LookupHost(p.regions[1-i]); slices.Contains(hosts, host) {
				return p.roundTrip
			}
		}
	}
	return 0
}

// carry copies src to dst with a delay, and then closes dst.
func carry(dst, src net.Conn, delay time.Duration) {
	type packet struct {
		due  time.Time
		data []byte
	}
	packets := make(chan packet, 1024)
	go func() {
		defer close(packets)
		for buf := make([]byte, 32<<10); ; {
			n, err := src.Read(buf)
			if err != nil {
				return
			}
			packets <- packet{time.Now().Add(delay), bytes.Clone(buf[:n])}
		}
	}()
	for p := range packets {
		time.Sleep(time.Until(p.due))
		_, _ = dst.Write(p.data) // if dst is broken, the other direction closes src
	}
	_ = dst.Close()
}
