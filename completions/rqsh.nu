module completions {

  def "nu-complete rqsh tls" [] {
    [ "off" "require" "verify-full" ]
  }

  def "nu-complete rqsh level" [] {
    [ "none" "weak" "linearizable" "strong" "auto" ]
  }

  def "nu-complete rqsh output" [] {
    [ "box" "table" "column" "markdown" "line" "list" "json" "ndjson" "csv" "tsv" "insert" "quote" "html" "off" ]
  }

  # The SQL shell of rq
  export extern rqsh [
    --host: string            # Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn
    --user(-u): string        # User, whose password is asked for on a terminal unless a file, a command or the keyring gives it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqsh tls" # Whether connections are encrypted [default: as the URL of each host says]
    --ca: path                # PEM file of the authorities that may vouch for servers, instead of those the system trusts
    --cert: path              # PEM file of the certificate to show to servers; needs --key
    --key: path               # PEM file of the key of --cert
    --server-name: string     # Name the servers' certificates must be for, instead of their host
    --insecure                # Do not verify the server's certificate; anyone in between can read and change the traffic
    --profile: string         # Named connection to use; see rqctl profile
    --connect-timeout: string # How long a connection may take
    --timeout: string         # How long a statement may take in all, like 90s or 2h [default: no limit]
    --command(-c): string     # Statement or dot command to run; may be repeated, also between --file
    --file(-f): path          # File to run; - for standard input; may be repeated
    --transaction(-1)         # Run everything in one transaction
    --keep-going              # Go on after errors; the exit code is that of the first
    --param(-p): string       # Value of a bind variable; may be repeated
    --level: string@"nu-complete rqsh level" # Read level
    --freshness: string       # How old a read at level none may be
    --read-only               # Only read; writes are refused by the server
    --output(-o): string@"nu-complete rqsh output" # Form of results [default: box on a terminal, otherwise csv]
    --no-header               # Leave the names of columns out
    --null: string            # Text that stands for NULL
    --echo                    # Print each statement before it is run
    --quiet(-q)               # Say nothing but data, errors and what was asked for
    --no-init                 # Do not run rqshrc before the prompt
    --yes(-y)                 # Answer yes where yes or no is asked
    --confirm: string         # Name that must be typed before data or the quorum are put at stake
    --help(-h)                # Print help (see more with '--help')
    --version(-V)             # Print version
    host?: string             # Host of the cluster, like --host
  ]

}

export use completions *
