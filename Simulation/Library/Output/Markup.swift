/// Helpers that generate HTML, SVG and XML.
package enum Markup {
    /// Escapes text between tags.
    package static func escaped(_ text: String) -> String {
        text.replacing("&", with: "&amp;").replacing("<", with: "&lt;").replacing(">", with: "&gt;")
    }

    /// Escapes a message, and sets its words between backticks as code.
    package static func prose(_ text: String) -> String {
        escaped(text).replacing(/`([^`]*)`/) { "<code>\($0.1)</code>" }
    }

    package static func elements(_ tag: String, texts: [String]) -> String {
        texts.map { "<\(tag)>\(prose($0))</\(tag)>" }.joined()
    }

    /// A page that needs no network.
    package static func page(title: String, body: String) -> String {
        """
        <!doctype html>
        <html lang="en">
        <head>
        <meta charset="utf-8">
        <meta name="viewport" content="width=device-width, initial-scale=1">
        <title>redlock-sim: \(escaped(title))</title>
        <style>
        :root { color-scheme: light dark; --back: #fff; --ink: #1b1f24; --faint: #d8dee4; --soft: #57606a; --bad: #b3261e;
          --good: #1a7f37; --warning: #8a5c00; }
        @media (prefers-color-scheme: dark) {
          :root { --back: #0d1117; --ink: #e6edf3; --faint: #30363d; --soft: #9da7b1; --bad: #ff7b72;
            --good: #56d364; --warning: #e3b341; }
        }
        body { margin: 0 auto; max-width: 1400px; padding: 1rem 1.5rem; background: var(--back); color: var(--ink);
          font: 15px/1.45 system-ui, sans-serif; }
        h1 { font-size: 1.4rem; margin: 0 0 .5rem; }
        h2 { font-size: 1.05rem; margin: 1.2rem 0 .3rem; }
        p { margin: .4rem 0; }
        pre { white-space: pre-wrap; }
        .help { color: var(--soft); font-size: .9rem; }
        table { border-collapse: collapse; font-variant-numeric: tabular-nums; }
        th, td { text-align: left; padding: .1rem 1.2rem .1rem 0; border-bottom: 1px solid var(--faint); }
        </style>
        </head>
        <body>
        <h1>\(escaped(title))</h1>
        \(body)
        </body>
        </html>

        """
    }
}
