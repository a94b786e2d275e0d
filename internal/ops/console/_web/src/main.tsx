import { render } from "preact";
import { App } from "./app";
import { escapeDirectionEverywhere } from "./ui/direction";

escapeDirectionEverywhere();
render(<App />, document.getElementById("app")!);
