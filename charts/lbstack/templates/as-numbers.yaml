{{- /*
Refuses an AS number that is not a whole number, and converts the dotted form (RFC 5396). Helm has parsed an unquoted one
already: 1.10 arrives as 1.1, and 65001.0 cannot be told from 65001.
*/ -}}
{{- range $index, $peer := (.Values.stack | default dict).bgpPeers }}
{{- range $field, $value := pick $peer "myASN" "peerASN" "localASN" }}
{{- $path := printf "stack.bgpPeers[%d].%s" $index $field }}
{{- if kindIs "string" $value }}
{{- if regexMatch "^[0-9]{1,5}[.][0-9]{1,5}$" $value }}
{{- $parts := splitList "." $value }}
{{- fail (printf "%s: %s is an AS number in dotted form; write it as %d" $path $value (add (mul (atoi (first $parts)) 65536) (atoi (last $parts)))) }}
{{- end }}
{{- fail (printf "%s: %q must be a whole number without quotes" $path $value) }}
{{- else if ne (float64 $value) (floor $value) }}
{{- fail (printf "%s is an AS number in dotted form; write X.Y as X * 65536 + Y, such as 65546 for 1.10" $path) }}
{{- end }}
{{- end }}
{{- end }}
