complete -c rqsh -l host -d 'Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn' -r -f -a "(__fish_print_hostnames)"
complete -c rqsh -s u -l user -d 'User, whose password is asked for on a terminal unless a file, a command or the keyring gives it' -r -f -a "(__fish_complete_users)"
complete -c rqsh -l password-file -d 'File whose first line is the password; - for standard input' -r -F
complete -c rqsh -l password-command -d 'Command that prints the password' -r -f -a "(__fish_complete_command)"
complete -c rqsh -l tls -d 'Whether connections are encrypted [default: as the URL of each host says]' -r -f -a "off\t'Not encrypted'
require\t'Encrypted; any server is believed, unless --ca is given'
verify-full\t'Encrypted, and the certificate and its name are checked'"
complete -c rqsh -l ca -d 'PEM file of the authorities that may vouch for servers, instead of those the system trusts' -r -F
complete -c rqsh -l cert -d 'PEM file of the certificate to show to servers; needs --key' -r -F
complete -c rqsh -l key -d 'PEM file of the key of --cert' -r -F
complete -c rqsh -l server-name -d 'Name the servers\' certificates must be for, instead of their host' -r -f -a "(__fish_print_hostnames)"
complete -c rqsh -l profile -d 'Named connection to use; see rqctl profile' -r
complete -c rqsh -l connect-timeout -d 'How long a connection may take' -r
complete -c rqsh -l timeout -d 'How long a statement may take in all, like 90s or 2h [default: no limit]' -r
complete -c rqsh -s c -l command -d 'Statement or dot command to run; may be repeated, also between --file' -r
complete -c rqsh -s f -l file -d 'File to run; - for standard input; may be repeated' -r -F
complete -c rqsh -s p -l param -d 'Value of a bind variable; may be repeated' -r
complete -c rqsh -l level -d 'Read level' -r -f -a "none\t'The data of the node you ask, however old'
weak\t'What the leader has; after a change of leaders it may be old for a moment'
linearizable\t'Everything acknowledged before'
strong\t'The same, through the log'
auto\t'None on a read replica, weak elsewhere'"
complete -c rqsh -l freshness -d 'How old a read at level none may be' -r
complete -c rqsh -s o -l output -d 'Form of results [default: box on a terminal, otherwise csv]' -r -f -a "box\t'Table with lines of its own characters'
table\t'Table with lines of - and |'
column\t'Columns without lines'
markdown\t'Table for Markdown'
line\t'One line for each value'
list\t'Values with | between them'
json\t'JSON, a list of objects'
ndjson\t'JSON, an object a line'
csv\t'Comma-separated values with a header'
tsv\t'Tab-separated values with a header; \\N stands for NULL'
insert\t'INSERT statements'
quote\t'SQL literals with commas between them'
html\t'Rows of an HTML table'
off\t'Nothing'"
complete -c rqsh -l null -d 'Text that stands for NULL' -r
complete -c rqsh -l confirm -d 'Name that must be typed before data or the quorum are put at stake' -r
complete -c rqsh -l insecure -d 'Do not verify the server\'s certificate; anyone in between can read and change the traffic'
complete -c rqsh -s 1 -l transaction -d 'Run everything in one transaction'
complete -c rqsh -l keep-going -d 'Go on after errors; the exit code is that of the first'
complete -c rqsh -l read-only -d 'Only read; writes are refused by the server'
complete -c rqsh -l no-header -d 'Leave the names of columns out'
complete -c rqsh -l echo -d 'Print each statement before it is run'
complete -c rqsh -s q -l quiet -d 'Say nothing but data, errors and what was asked for'
complete -c rqsh -l no-init -d 'Do not run rqshrc before the prompt'
complete -c rqsh -s y -l yes -d 'Answer yes where yes or no is asked'
complete -c rqsh -s h -l help -d 'Print help (see more with \'--help\')'
complete -c rqsh -s V -l version -d 'Print version'
