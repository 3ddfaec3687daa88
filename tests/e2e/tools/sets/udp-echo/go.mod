module udp-echo

go 1.22
