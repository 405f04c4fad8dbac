// go-redis and rueidis. `../program.py` describes the requests.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"
)

type requests map[string]func(words []string) (any, error)

var (
	ctx       = context.Background()
	mode      = os.Getenv("MODE")
	master    = os.Getenv("MASTER")
	password  = os.Getenv("PASSWORD")
	script    = os.Getenv("SCRIPT")
	addresses []string
)

func main() {
	for _, port := range strings.Fields(os.Getenv("PORTS")) {
		addresses = append(addresses, "127.0.0.1:"+port)
	}
	offered := map[string]func() requests{"go-redis": withGoRedis, "rueidis": withRueidis}[os.Args[1]]()
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		if result, err := offered[words[0]](words[1:]); err != nil {
			fmt.Println("!", err)
		} else {
			fmt.Println("=", strings.Trim(fmt.Sprint(result), "[]"))
		}
	}
}
