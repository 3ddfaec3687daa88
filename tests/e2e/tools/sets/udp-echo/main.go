// Answers each UDP datagram with its content, the name of this pod, and the source that the pod sees.
package main

import (
	"fmt"
	"log"
	"net"
	"os"
)

func main() {
	socket, err := net.ListenPacket("udp", ":5353")
	if err != nil {
		log.Fatal(err)
	}

	request := make([]byte, 64)
	for {
		length, client, err := socket.ReadFrom(request)
		if err == nil {
			_, err = socket.WriteTo(fmt.Appendf(nil, "%s %s %s", request[:length], os.Getenv("HOSTNAME"), client), client)
		}
		if err != nil {
			log.Print(err)
		}
	}
}
