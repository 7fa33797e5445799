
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
            [CompletionResult]::new('--host', '--host', [CompletionResultType]::ParameterName, 'Host of the cluster: host:port or a URL with http, https or rq; several, with commas, are tried in turn')
            [CompletionResult]::new('-u', '-u', [CompletionResultType]::ParameterName, 'User, whose password is asked for on a terminal unless a file, a command or the keyring gives it')
            [CompletionResult]::new('--user', '--user', [CompletionResultType]::ParameterName, 'User, whose password is asked for on a terminal unless a file, a command or the keyring gives it')
            [CompletionResult]::new('--password-file', '--password-file', [CompletionResultType]::ParameterName, 'File whose first line is the password; - for standard input')
            [CompletionResult]::new('--password-command', '--password-command', [CompletionResultType]::ParameterName, 'Command that prints the password')
            [CompletionResult]::new('--tls', '--tls', [CompletionResultType]::ParameterName, 'Whether connections are encrypted [default: as the URL of each host says]')
            [CompletionResult]::new('--ca', '--ca', [CompletionResultType]::ParameterName, 'PEM file of the authorities that may vouch for servers, instead of those the system trusts')
            [CompletionResult]::new('--cert', '--cert', [CompletionResultType]::ParameterName, 'PEM file of the certificate to show to servers; needs --key')
            [CompletionResult]::new('--key', '--key', [CompletionResultType]::ParameterName, 'PEM file of the key of --cert')
            [CompletionResult]::new('--server-name', '--server-name', [CompletionResultType]::ParameterName, 'Name the servers'' certificates must be for, instead of their host')
            [CompletionResult]::new('--profile', '--profile', [CompletionResultType]::ParameterName, 'Named connection to use; see rqctl profile')
            [CompletionResult]::new('--connect-timeout', '--connect-timeout', [CompletionResultType]::ParameterName, 'How long a connection may take')
            [CompletionResult]::new('--timeout', '--timeout', [CompletionResultType]::ParameterName, 'How long a statement may take in all, like 90s or 2h [default: no limit]')
            [CompletionResult]::new('-c', '-c', [CompletionResultType]::ParameterName, 'Statement or dot command to run; may be repeated, also between --file')
            [CompletionResult]::new('--command', '--command', [CompletionResultType]::ParameterName, 'Statement or dot command to run; may be repeated, also between --file')
            [CompletionResult]::new('-f', '-f', [CompletionResultType]::ParameterName, 'File to run; - for standard input; may be repeated')
            [CompletionResult]::new('--file', '--file', [CompletionResultType]::ParameterName, 'File to run; - for standard input; may be repeated')
            [CompletionResult]::new('-p', '-p', [CompletionResultType]::ParameterName, 'Value of a bind variable; may be repeated')
            [CompletionResult]::new('--param', '--param', [CompletionResultType]::ParameterName, 'Value of a bind variable; may be repeated')
            [CompletionResult]::new('--level', '--level', [CompletionResultType]::ParameterName, 'Read level')
            [CompletionResult]::new('--freshness', '--freshness', [CompletionResultType]::ParameterName, 'How old a read at level none may be')
            [CompletionResult]::new('-o', '-o', [CompletionResultType]::ParameterName, 'Form of results [default: box on a terminal, otherwise csv]')
            [CompletionResult]::new('--output', '--output', [CompletionResultType]::ParameterName, 'Form of results [default: box on a terminal, otherwise csv]')
            [CompletionResult]::new('--null', '--null', [CompletionResultType]::ParameterName, 'Text that stands for NULL')
            [CompletionResult]::new('--confirm', '--confirm', [CompletionResultType]::ParameterName, 'Name that must be typed before data or the quorum are put at stake')
            [CompletionResult]::new('--insecure', '--insecure', [CompletionResultType]::ParameterName, 'Do not verify the server''s certificate; anyone in between can read and change the traffic')
            [CompletionResult]::new('-1', '-1', [CompletionResultType]::ParameterName, 'Run everything in one transaction')
            [CompletionResult]::new('--transaction', '--transaction', [CompletionResultType]::ParameterName, 'Run everything in one transaction')
            [CompletionResult]::new('--keep-going', '--keep-going', [CompletionResultType]::ParameterName, 'Go on after errors; the exit code is that of the first')
            [CompletionResult]::new('--read-only', '--read-only', [CompletionResultType]::ParameterName, 'Only read; writes are refused by the server')
            [CompletionResult]::new('--no-header', '--no-header', [CompletionResultType]::ParameterName, 'Leave the names of columns out')
            [CompletionResult]::new('--echo', '--echo', [CompletionResultType]::ParameterName, 'Print each statement before it is run')
            [CompletionResult]::new('-q', '-q', [CompletionResultType]::ParameterName, 'Say nothing but data, errors and what was asked for')
            [CompletionResult]::new('--quiet', '--quiet', [CompletionResultType]::ParameterName, 'Say nothing but data, errors and what was asked for')
            [CompletionResult]::new('--no-init', '--no-init', [CompletionResultType]::ParameterName, 'Do not run rqshrc before the prompt')
            [CompletionResult]::new('-y', '-y', [CompletionResultType]::ParameterName, 'Answer yes where yes or no is asked')
            [CompletionResult]::new('--yes', '--yes', [CompletionResultType]::ParameterName, 'Answer yes where yes or no is asked')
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
