import { createServer } from "node:net";

/** Whether the port is unused. Errors other than EADDRINUSE count as free. */
export async function isPortFree(at: { readonly host: string; readonly port: number }): Promise<boolean> {
  const server = createServer();
  const code = await new Promise<string | undefined>((resolve) => {
    server.once("error", (error: NodeJS.ErrnoException) => resolve(error.code));
    server.listen({ host: at.host, port: at.port }, () => server.close(() => resolve(undefined)));
  });
  return code !== "EADDRINUSE";
}
