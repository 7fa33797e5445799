complete -c rqsh -l host -d 'Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL' -r -f -a "(__fish_print_hostnames)"
complete -c rqsh -s u -l user -d 'User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it' -r -f -a "(__fish_complete_users)"
complete -c rqsh -l password-file -d 'File whose first line is the password; - for standard input' -r -F
complete -c rqsh -l password-command -d 'Command that prints the password' -r -f -a "(__fish_complete_command)"
complete -c rqsh -l tls -d 'TLS mode [default: determined by each host\'s URL scheme]' -r -f -a "off\t'Not encrypted'
require\t'Encrypted; the certificate is verified only if --ca is given'
verify-full\t'Encrypted; the certificate and its host name are verified'"
complete -c rqsh -l ca -d 'PEM file of the CA certificates to trust instead of the system\'s' -r -F
complete -c rqsh -l cert -d 'PEM file of the client certificate, for mTLS; requires --key' -r -F
complete -c rqsh -l key -d 'PEM file of the private key for --cert' -r -F
complete -c rqsh -l server-name -d 'Host name to expect in the server\'s certificate [default: the host connected to]' -r -f -a "(__fish_print_hostnames)"
complete -c rqsh -l profile -d 'Connection profile to use; see rqctl profile' -r
complete -c rqsh -l connect-timeout -d 'Connection timeout' -r
complete -c rqsh -l timeout -d 'Statement timeout, such as 90s or 2h [default: none]' -r
complete -c rqsh -s c -l command -d 'Statement or dot command to run; may be repeated and mixed with --file' -r
complete -c rqsh -s f -l file -d 'File to run; - for standard input; may be repeated' -r -F
complete -c rqsh -s p -l param -d 'Value of a bind parameter; may be repeated' -r
complete -c rqsh -l level -d 'Read consistency level' -r -f -a "none\t'Read the node\'s local data, however stale'
weak\t'Read from the leader; may be briefly stale after a failover'
linearizable\t'Read every write acknowledged before the query'
strong\t'Like linearizable, but through the Raft log'
auto\t'None on a read replica, weak elsewhere'"
complete -c rqsh -l freshness -d 'Maximum staleness of a read at level none' -r
complete -c rqsh -s o -l output -d 'Output mode [default: box on a terminal, otherwise csv]' -r -f -a "box\t'Table with box-drawing borders'
table\t'Table with ASCII borders'
column\t'Aligned columns without borders'
markdown\t'Markdown table'
line\t'One value per line'
list\t'Values separated by |'
json\t'JSON array of objects'
ndjson\t'One JSON object per line'
csv\t'Comma-separated values with a header'
tsv\t'Tab-separated values with a header; NULL is \\N'
insert\t'INSERT statements'
quote\t'Comma-separated SQL literals'
html\t'Rows of an HTML table'
off\t'No output'"
complete -c rqsh -l null -d 'Text to print for NULL' -r
complete -c rqsh -l separator -d 'Field separator for the modes list, csv, tsv and quote' -r
complete -c rqsh -l fk -d 'Enforce foreign keys and run their actions, or with --fk=false neither [default: from the profile or RQ_FK; otherwise enforce them, but refuse a statement that could cascade, unless the nodes have -fk]' -r -f -a "true\t''
false\t''"
complete -c rqsh -l confirm -d 'Confirm a destructive operation with the name that it asks for' -r
complete -c rqsh -l insecure -d 'Do not verify the server\'s certificate; allows man-in-the-middle attacks'
complete -c rqsh -s 1 -l transaction -d 'Run everything in one transaction'
complete -c rqsh -l keep-going -d 'Continue after errors; the first error sets the exit code'
complete -c rqsh -l read-only -d 'Allow only reads; the server rejects writes'
complete -c rqsh -l no-header -d 'Omit column names'
complete -c rqsh -l exact -d 'Write csv, tsv and json so that an import restores the type of every value'
complete -c rqsh -l echo -d 'Print each statement before it is run'
complete -c rqsh -s q -l quiet -d 'Print only data, errors and explicitly requested messages'
complete -c rqsh -l batch -d 'Read standard input as a script, even on a terminal'
complete -c rqsh -l no-init -d 'Do not run rqshrc before the prompt'
complete -c rqsh -s y -l yes -d 'Answer yes to yes/no confirmations'
complete -c rqsh -s h -l help -d 'Print help (see more with \'--help\')'
complete -c rqsh -s V -l version -d 'Print version'
