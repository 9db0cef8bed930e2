export default function LoginPage({ problem }: { token: string; problem: string }) {
  return <h1>Log in {problem}</h1>;
}
