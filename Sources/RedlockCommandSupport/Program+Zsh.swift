extension Program {
    /// A completion script for zsh, with the help text of each option. The script can be installed in a directory of
    /// `$fpath` or sourced.
    var zshCompletion: String {
        """
        #compdef \(name)
        # Completion of \(name) for zsh, printed by `\(name) completion zsh`.
        _\(identifier)() {
            local -a subcommands=(
        \(all.map { "        \(quoted($0.name + ":" + $0.summary))" }.joined(separator: "\n"))
            )
            if ((CURRENT == 2)); then
                _describe -t commands subcommand subcommands
                return
            fi
            shift words
            ((CURRENT--))
            case $words[1] in
        \(all.map(zshArguments).joined(separator: "\n"))
            esac
        }
        if [[ $funcstack[1] == _\(identifier) ]]; then
            _\(identifier) "$@"
        else
            compdef _\(identifier) \(name)
        fi
        """
    }

    private func zshArguments(_ subcommand: Subcommand) -> String {
        var specifications = subcommand.options.flatMap { option in
            option.spellings.map { spelling in
                // The leading `*` tells zsh that the option may be repeated.
                guard let value = option.value else { return quoted("*\(spelling)[\(escaped(option.help))]") }
                // Complete `--wait=5` and `-w5`, and the forms with a space.
                let attached = spelling.hasPrefix("--") ? "=" : "+"
                return quoted(
                    "*\(spelling)\(attached)[\(escaped(option.help))]:\(value.placeholder):\(action(for: value))")
            }
        }
        if !subcommand.choices.isEmpty {
            specifications.append(quoted("*:word:(\(subcommand.choices.joined(separator: " ")))"))
        } else if subcommand.order == .optionsFirst {
            specifications += [quoted("1:operand:"), quoted("2:separator:(--)"), quoted("*:::command:_normal")]
        } else if subcommand.operands.contains("FILE") {
            specifications.append(quoted("*:file:_files"))
        }
        let lines = specifications.joined(separator: " \\\n            ")
        return """
                    \(subcommand.name))
                        _arguments -s \\
                        \(lines) ;;
            """
    }

    private func action(for value: Option.Value) -> String {
        switch value {
        case .text, .bytes: " "
        case .choice(_, let choices): "(\(choices.joined(separator: " ")))"
        case .input, .output: "_files"
        case .outputFolder: "_files -/"
        }
    }

    private func quoted(_ text: String) -> String {
        "'" + text.split(separator: "'", omittingEmptySubsequences: false).joined(separator: "'\\''") + "'"
    }

    /// Escapes brackets and colons, which are special characters for zsh's `_arguments`.
    private func escaped(_ text: String) -> String { text.escaping("[]:") }
}
