// Uses the installed module. See use.py.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"stint"
)

func answer(url, caFile string) string {
	config := stint.Config{Servers: []string{url}, Key: os.Getenv("STINT_KEY"), Namespace: "orders", Timeout: time.Minute}
	ids, err := stint.New(config), error(nil)
	if caFile != "-" {
		if ids, err = stint.NewWithCA(config, caFile); err != nil {
			return fmt.Sprint("invalid ", err)
		}
	}
	defer ids.Close()
	for {
		ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
		id, err := ids.Next(ctx)
		cancel()
		var refused *stint.RefusedError
		switch {
		case err == nil:
			return fmt.Sprint(id)
		case errors.As(err, &refused):
			return fmt.Sprint("refused ", refused.Status)
		case strings.Contains(err.Error(), `Post "`):
			return fmt.Sprint("unavailable ", err)
		}
	}
}

func main() {
	for i := 1; i < len(os.Args); i += 2 {
		fmt.Println(answer(os.Args[i], os.Args[i+1]))
	}
}
