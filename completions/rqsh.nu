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

  def "nu-complete rqsh fk" [] {
    [ "y" "yes" "t" "true" "on" "1" "n" "no" "f" "false" "off" "0" ]
  }

  # The SQL shell of rq
  export extern rqsh [
    --host: string            # Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL
    --user(-u): string        # User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it
    --password-file: path     # File whose first line is the password; - for standard input
    --password-command: string # Command that prints the password
    --tls: string@"nu-complete rqsh tls" # TLS mode [default: determined by each host's URL scheme]
    --ca: path                # PEM file of the CA certificates to trust instead of the system's
    --cert: path              # PEM file of the client certificate, for mTLS; requires --key
    --key: path               # PEM file of the private key for --cert
    --server-name: string     # Host name to expect in the server's certificate [default: the host connected to]
    --insecure                # Do not verify the server's certificate; allows man-in-the-middle attacks
    --profile: string         # Connection profile to use; see rqctl profile
    --connect-timeout: string # Connection timeout
    --timeout: string         # Statement timeout, such as 90s or 2h [default: none]
    --command(-c): string     # Statement or dot command to run; may be repeated and mixed with --file
    --file(-f): path          # File to run; - for standard input; may be repeated
    --transaction(-1)         # Run everything in one transaction
    --keep-going              # Continue after errors; the first error sets the exit code
    --param(-p): string       # Value of a bind parameter; may be repeated
    --level: string@"nu-complete rqsh level" # Read consistency level
    --freshness: string       # Maximum staleness of a read at level none
    --read-only               # Allow only reads; the server rejects writes
    --output(-o): string@"nu-complete rqsh output" # Output mode [default: box on a terminal, otherwise csv]
    --no-header               # Omit column names
    --null: string            # Text to print for NULL
    --separator: string       # Field separator for the modes list, csv, tsv and quote
    --exact                   # Write csv, tsv and json so that an import restores the type of every value
    --echo                    # Print each statement before it is run
    --quiet(-q)               # Print only data, errors and explicitly requested messages
    --batch                   # Read standard input as a script, even on a terminal
    --no-init                 # Do not run rqshrc before the prompt
    --fk: string@"nu-complete rqsh fk" # Enforce foreign keys and run their actions, or with --fk=false neither [default: from the profile or RQ_FK; otherwise enforce them, but refuse a statement that could cascade, unless the nodes have -fk]
    --yes(-y)                 # Answer yes to yes/no confirmations
    --confirm: string         # Confirm a destructive operation with the name that it asks for
    --help(-h)                # Print help (see more with '--help')
    --version(-V)             # Print version
    host?: string             # Host to connect to; same as --host
  ]

}

export use completions *
