// Command goworker runs workers of sdk/test/outgoing.py, which call the provider until they are killed.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"math/rand/v2"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/weir-io/weir/client"
)

func main() {
	var job struct {
		Nodes, API, Key string
		Workers         int
		Sizes           []int
	}
	if err := json.Unmarshal([]byte(os.Args[1]), &job); err != nil {
		log.Fatal(err)
	}
	weir, err := client.Dial(strings.Split(job.Nodes, ",")...)
	if err != nil {
		log.Fatal(err)
	}
	web := &http.Client{Transport: weir.Transport(nil, "provider", func(r *http.Request) client.Request {
		tokens, _ := strconv.Atoi(r.URL.RawQuery)
		return client.Request{Domain: "outgoing", Attributes: []client.Attribute{client.Attr("api", job.Key)}, Hits: uint32(tokens)}
	})}
	for range job.Workers {
		go func() {
			for {
				tokens := job.Sizes[rand.IntN(len(job.Sizes))]
				body := fmt.Sprintf(`{"tokens":%d,"asked":%f}`, tokens, float64(time.Now().UnixMicro())/1e6)
				resp, err := web.Post(fmt.Sprint(job.API, "/?", tokens), "application/json", strings.NewReader(body))
				if err != nil {
					log.Fatal(err)
				}
				_ = resp.Body.Close() // it is empty
			}
		}()
	}
	select {}
}
