
using namespace System.Management.Automation
using namespace System.Management.Automation.Language

Register-ArgumentCompleter -Native -CommandName 'rqsh' -ScriptBlock {
    param($wordToComplete, $commandAst, $cursorPosition)

    $commandElements = $commandAst.CommandElements
    $command = @(
        'rqsh'
        for ($i = 1; $i -lt $commandElements.Count; $i++) {
            $element = $commandElements[$i]
            if ($element -isnot [StringConstantExpressionAst] -or
                $element.StringConstantType -ne [StringConstantType]::BareWord -or
                $element.Value.StartsWith('-') -or
                $element.Value -eq $wordToComplete) {
                break
        }
        $element.Value
    }) -join ';'

    $completions = @(switch ($command) {
        'rqsh' {
            [CompletionResult]::new('--host', '--host', [CompletionResultType]::ParameterName, 'Hosts to try in turn, separated by commas: host:port, or an http://, https:// or rq:// URL')
            [CompletionResult]::new('-u', '-u', [CompletionResultType]::ParameterName, 'User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it')
            [CompletionResult]::new('--user', '--user', [CompletionResultType]::ParameterName, 'User to authenticate as. Prompts for the password unless a file, a command or the keyring provides it')
            [CompletionResult]::new('--password-file', '--password-file', [CompletionResultType]::ParameterName, 'File whose first line is the password; - for standard input')
            [CompletionResult]::new('--password-command', '--password-command', [CompletionResultType]::ParameterName, 'Command that prints the password')
            [CompletionResult]::new('--tls', '--tls', [CompletionResultType]::ParameterName, 'TLS mode [default: determined by each host''s URL scheme]')
            [CompletionResult]::new('--ca', '--ca', [CompletionResultType]::ParameterName, 'PEM file of the CA certificates to trust instead of the system''s')
            [CompletionResult]::new('--cert', '--cert', [CompletionResultType]::ParameterName, 'PEM file of the client certificate, for mTLS; requires --key')
            [CompletionResult]::new('--key', '--key', [CompletionResultType]::ParameterName, 'PEM file of the private key for --cert')
            [CompletionResult]::new('--server-name', '--server-name', [CompletionResultType]::ParameterName, 'Host name to expect in the server''s certificate [default: the host connected to]')
            [CompletionResult]::new('--profile', '--profile', [CompletionResultType]::ParameterName, 'Connection profile to use; see rqctl profile')
            [CompletionResult]::new('--connect-timeout', '--connect-timeout', [CompletionResultType]::ParameterName, 'Connection timeout')
            [CompletionResult]::new('--timeout', '--timeout', [CompletionResultType]::ParameterName, 'Statement timeout, such as 90s or 2h [default: none]')
            [CompletionResult]::new('-c', '-c', [CompletionResultType]::ParameterName, 'Statement or dot command to run; may be repeated and mixed with --file')
            [CompletionResult]::new('--command', '--command', [CompletionResultType]::ParameterName, 'Statement or dot command to run; may be repeated and mixed with --file')
            [CompletionResult]::new('-f', '-f', [CompletionResultType]::ParameterName, 'File to run; - for standard input; may be repeated')
            [CompletionResult]::new('--file', '--file', [CompletionResultType]::ParameterName, 'File to run; - for standard input; may be repeated')
            [CompletionResult]::new('-p', '-p', [CompletionResultType]::ParameterName, 'Value of a bind parameter; may be repeated')
            [CompletionResult]::new('--param', '--param', [CompletionResultType]::ParameterName, 'Value of a bind parameter; may be repeated')
            [CompletionResult]::new('--level', '--level', [CompletionResultType]::ParameterName, 'Read consistency level')
            [CompletionResult]::new('--freshness', '--freshness', [CompletionResultType]::ParameterName, 'Maximum staleness of a read at level none')
            [CompletionResult]::new('-o', '-o', [CompletionResultType]::ParameterName, 'Output mode [default: box on a terminal, otherwise csv]')
            [CompletionResult]::new('--output', '--output', [CompletionResultType]::ParameterName, 'Output mode [default: box on a terminal, otherwise csv]')
            [CompletionResult]::new('--null', '--null', [CompletionResultType]::ParameterName, 'Text to print for NULL')
            [CompletionResult]::new('--separator', '--separator', [CompletionResultType]::ParameterName, 'Field separator for the modes list, csv, tsv and quote')
            [CompletionResult]::new('--fk', '--fk', [CompletionResultType]::ParameterName, 'Enforce foreign keys and run their actions, or with --fk=false neither [default: from the profile or RQ_FK; otherwise enforce them, but refuse a statement that could cascade, unless the nodes have -fk]')
            [CompletionResult]::new('--confirm', '--confirm', [CompletionResultType]::ParameterName, 'Confirm a destructive operation with the name that it asks for')
            [CompletionResult]::new('--insecure', '--insecure', [CompletionResultType]::ParameterName, 'Do not verify the server''s certificate; allows man-in-the-middle attacks')
            [CompletionResult]::new('-1', '-1', [CompletionResultType]::ParameterName, 'Run everything in one transaction')
            [CompletionResult]::new('--transaction', '--transaction', [CompletionResultType]::ParameterName, 'Run everything in one transaction')
            [CompletionResult]::new('--keep-going', '--keep-going', [CompletionResultType]::ParameterName, 'Continue after errors; the first error sets the exit code')
            [CompletionResult]::new('--read-only', '--read-only', [CompletionResultType]::ParameterName, 'Allow only reads; the server rejects writes')
            [CompletionResult]::new('--no-header', '--no-header', [CompletionResultType]::ParameterName, 'Omit column names')
            [CompletionResult]::new('--exact', '--exact', [CompletionResultType]::ParameterName, 'Write csv, tsv and json so that an import restores the type of every value')
            [CompletionResult]::new('--echo', '--echo', [CompletionResultType]::ParameterName, 'Print each statement before it is run')
            [CompletionResult]::new('-q', '-q', [CompletionResultType]::ParameterName, 'Print only data, errors and explicitly requested messages')
            [CompletionResult]::new('--quiet', '--quiet', [CompletionResultType]::ParameterName, 'Print only data, errors and explicitly requested messages')
            [CompletionResult]::new('--batch', '--batch', [CompletionResultType]::ParameterName, 'Read standard input as a script, even on a terminal')
            [CompletionResult]::new('--no-init', '--no-init', [CompletionResultType]::ParameterName, 'Do not run rqshrc before the prompt')
            [CompletionResult]::new('-y', '-y', [CompletionResultType]::ParameterName, 'Answer yes to yes/no confirmations')
            [CompletionResult]::new('--yes', '--yes', [CompletionResultType]::ParameterName, 'Answer yes to yes/no confirmations')
            [CompletionResult]::new('-h', '-h', [CompletionResultType]::ParameterName, 'Print help (see more with ''--help'')')
            [CompletionResult]::new('--help', '--help', [CompletionResultType]::ParameterName, 'Print help (see more with ''--help'')')
            [CompletionResult]::new('-V', '-V ', [CompletionResultType]::ParameterName, 'Print version')
            [CompletionResult]::new('--version', '--version', [CompletionResultType]::ParameterName, 'Print version')
            break
        }
    })

    $completions.Where{ $_.CompletionText -like "$wordToComplete*" } |
        Sort-Object -Property ListItemText
}
