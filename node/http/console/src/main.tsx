import "./styles/base.css";
import "./styles/content.css";
import "./styles/controls.css";
import "./styles/frame.css";
import "./styles/table.css";
import { QueryClientProvider } from "@tanstack/react-query";
import { createRoot } from "react-dom/client";
import { queryClient } from "@/api";
import { App } from "@/app/App";
import { restoreZone } from "@/app/ZoneSwitch";

restoreZone();
createRoot(document.getElementById("root") as HTMLElement).render(
  <QueryClientProvider client={queryClient}>
    <App />
  </QueryClientProvider>,
);
