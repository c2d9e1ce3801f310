import RedlockJSON

/// The CSS and JavaScript that draw the timeline of a ``RunReport`` in a browser.
enum TimelineScript {
    static let style = """
        #timeline { user-select: none; cursor: crosshair; overflow-x: auto; }
        text { fill: var(--ink); font: 13px system-ui, sans-serif; }
        .inside { fill: #000; font-size: 12px; pointer-events: none; }
        .grid { stroke: var(--faint); }
        .shade { fill: #888; opacity: .3; }
        .fault { fill: var(--soft); }
        .quarantine { fill: #f2cf4a; }
        .overlap { fill: var(--bad); opacity: .25; }
        .violation { fill: var(--bad); stroke: var(--bad); }
        .bad { fill: var(--bad); color: var(--bad); font-weight: 700; }
        .arrow { fill: currentColor; stroke: currentColor; stroke-width: 1.5; }
        #legend span { display: inline-block; margin-right: 1.2rem; }
        #locks { margin-left: 1rem; }
        """

    static let source = #"""
        "use strict";
        const element = id => document.getElementById(id);
        const data = JSON.parse(element("data").textContent);
        const escaped = text => text.replace(/[&<>]/g, character => `&#${character.charCodeAt(0)};`);
        const seconds = time => `${+(time / 1e6).toFixed(3)} s`;
        const period = span => [...new Set([span.from, Math.min(span.to, data.end)].map(seconds))].join(" to ");
        const hues = [210, 130, 290, 25, 175, 330, 85, 250];
        const symbols = {
          "loss": ["✖", "loss reported"], "failure": ["|", "request failed"], "skipped": ["○", "step skipped"],
        };
        const arrows = {"write": "", "stale-write": "bad", "fenced-write": "bad"};
        const areas = {
          shade: "affected by a fault", quarantine: "quarantine", overlap: "two holders", violation: "violation",
        };
        const colour = client => `hsl(${hues[client % hues.length]} 70% 70%)`;
        const left = 70, laneHeight = 46, rowHeight = 22, letterWidth = 7, listLimit = 2000;
        let view = {from: 0, to: data.first_view_end}, right = 0, dragStart = 0;

        const x = time => left + Math.min(Math.max((time - view.from) / (view.to - view.from), 0), 1) * (right - left);
        const title = span => `<title>${period(span)}: ${escaped(span.text)}</title>`;

        function bar(span, y, height) {
          const width = Math.max(x(span.to) - x(span.from), 1.5);
          return `<rect class="${span.kind}" x="${x(span.from)}" y="${y}" width="${width}" height="${height}"
            fill="${colour(span.client ?? 0)}">${title(span)}</rect>`;
        }

        // The longest form of a span's label that fits into its bar.
        function caption(span, y, style) {
          const label = span.label ?? span.text;
          const fits = text => text.length * letterWidth <= x(span.to) - x(span.from);
          const text = [label, label.split(":")[0]].find(fits) ?? "";
          return `<text class="${style}" x="${x(span.from) + 4}" y="${y}">${escaped(text)}</text>`;
        }

        const labelledBar = (span, y, height) => bar(span, y, height) + caption(span, y + height / 2 + 4, "inside");

        // An arrow leads from each writer to the resource. Its label goes to a side that has room, if there is one.
        function writes(spans, y) {
          const tip = y("resource") + 21;
          let taken = left;
          return spans.map((span, index) => {
            const at = x(span.from), width = span.label.length * (letterWidth + .5), next = spans[index + 1];
            const fitsRight = at + 7 + width <= (next ? x(next.from) : right + 30), fitsLeft = at - 7 - width >= taken;
            taken = fitsRight ? at + 7 + width : at;
            const label = `<text class="${arrows[span.kind]}" x="${fitsRight ? at + 7 : at - 7}" y="${tip - 6}"
              text-anchor="${fitsRight ? "start" : "end"}">${span.label}</text>`;
            return `<path class="arrow ${arrows[span.kind]}" d="M${at} ${y(span.lane) + 25}V${tip}l-3 -8h6l-3 8">${title(span)}</path>`
              + (fitsRight || fitsLeft ? label : "");
          }).join("");
        }

        // Each fault takes the first row in which its bar and its label have room.
        function labels(spans) {
          const rowEnds = [];
          const svg = spans.map(span => {
            const text = `${seconds(span.from)}: ${span.text}`, width = text.length * letterWidth;
            const start = Math.max(0, Math.min(x(span.from), right - width));
            const row = [...rowEnds, 0].findIndex(end => end <= start), y = row * rowHeight + 14;
            rowEnds[row] = Math.max(start + width, x(span.to)) + 8;
            const style = {fault: "label", overlap: "label bad", violation: "label bad"}[span.kind];
            return `<text class="${style}" x="${start}" y="${y}">${escaped(text)}</text>` + bar(span, y + 3, 4);
          });
          return {svg: svg.join(""), height: rowEnds.length * rowHeight + 6};
        }

        function grid(top, bottom) {
          const steps = [1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11].flatMap(power => [power, 2 * power, 5 * power]);
          const step = steps.find(step => (view.to - view.from) / step <= (right - left) / 70);
          let svg = "";
          for (let time = Math.ceil(view.from / step) * step; time <= view.to; time += step) {
            svg += `<line class="grid" x1="${x(time)}" x2="${x(time)}" y1="${top}" y2="${bottom}"/>
              <text x="${x(time)}" y="${bottom + 16}" text-anchor="middle">${seconds(time)}</text>`;
          }
          return svg;
        }

        // Explains the colours and symbols that are in view.
        function legend(spans) {
          const swatch = paint => `<svg width="18" height="11"><rect width="18" height="11" ${paint}/></svg>`;
          const inView = table => Object.entries(table).filter(([kind]) => spans.some(span => span.kind === kind));
          const clients = [...new Set(spans.map(span => span.client))].filter(Number.isInteger).sort((a, b) => a - b);
          return [
            ...clients.map(client => `${swatch(`fill="${colour(client)}"`)} ${data.lanes[client]}`),
            ...inView(areas).map(([kind, text]) => `${swatch(`class="${kind}"`)} ${text}`),
            ...inView(symbols).map(([, [symbol, text]]) => `<b class="bad">${symbol}</b> ${text}`),
            spans.some(span => span.kind in arrows) ? "↓ write" : "",
          ].map(entry => `<span>${entry}</span>`).join("");
        }

        function draw() {
          right = Math.max(700, element("timeline").clientWidth) - 30;
          const lock = +element("lock").value;
          const spans = data.spans.filter(span => span.to >= view.from && span.from <= view.to)
            .filter(span => (span.lock ?? lock) == lock);
          const faults = labels(spans.filter(span => span.lane === "faults"));
          const top = faults.height, bottom = top + data.lanes.length * laneHeight;
          const y = lane => top + data.lanes.indexOf(lane) * laneHeight;
          const layer = (kind, shape) => spans.filter(span => span.kind === kind).map(shape).join("");
          element("timeline").innerHTML = [
            `<svg width="${right + 30}" height="${bottom + 22}">`, faults.svg, grid(top, bottom),
            ...data.lanes.map(lane => `<text y="${y(lane) + 24}">${lane}</text>
              <line class="grid" x2="${right}" y1="${y(lane) + laneHeight}" y2="${y(lane) + laneHeight}"/>`),
            layer("shade", span => bar(span, y(span.lane), laneHeight) + caption(span, y(span.lane) + 40, "")),
            layer("overlap", span => bar(span, top, y("node 1") - top)),
            layer("lease", span => labelledBar(span, y(span.lane) + 5, 20)),
            layer("data", span => labelledBar(span, y(span.lane) + 22, 20)),
            layer("key", span => labelledBar(span, y(span.lane) + 5, 16)),
            layer("quarantine", span => labelledBar(span, y(span.lane) + 23, 15)),
            layer("violation", span => bar(span, top, bottom - top)),
            writes(spans.filter(span => span.kind in arrows), y),
            ...Object.entries(symbols).map(([kind, [symbol]]) => layer(kind, span =>
              `<text class="bad" x="${x(span.from)}" y="${y(span.lane) + 40}" text-anchor="middle">${symbol}${title(span)}</text>`)),
            "</svg>",
          ].join("");
          element("legend").innerHTML = legend(spans);
          element("events").innerHTML = spans.filter(span => !["shade", "key"].includes(span.kind)).slice(0, listLimit)
            .map(span => `<tr><td>${period(span)}<td>${span.lane}<td>${escaped(span.text)}`).join("");
        }

        // Shows a part of the present view, which runs from 0 to 1.
        function show(start, end) {
          const present = view.to - view.from, length = Math.min(Math.max((end - start) * present, 5e3), data.end);
          const from = Math.min(Math.max(view.from + start * present, 0), data.end - length);
          view = {from, to: from + length};
          draw();
        }

        const position = event => (event.clientX - element("timeline").firstChild.getBoundingClientRect().left - left) / (right - left);
        element("timeline").onmousedown = event => { dragStart = position(event); };
        element("timeline").onmouseup = event => {
          const [start, end] = [dragStart, position(event)].sort((a, b) => a - b);
          if (end - start > .004) show(start, end);
        };
        element("in").onclick = () => show(.25, .75);
        element("out").onclick = () => show(-1, 2);
        element("earlier").onclick = () => show(-.5, .5);
        element("later").onclick = () => show(.5, 1.5);
        element("lock").innerHTML = data.locks.map((name, index) => `<option value="${index}">${name}`).join("");
        element("lock").value = data.first_lock;
        element("locks").hidden = data.locks.length === 1;
        element("lock").onchange = draw;
        addEventListener("resize", draw);
        draw();
        """#
}
